import Bytes
package import Platform

/// Finds out whether a disk can be read, by reading a few sectors of its files past the page cache.
package struct ReadProbe: Sendable {
    /// A file to read.
    ///
    /// A file that is already open still reaches its disk after that was unmounted.
    enum Sample {
        case open(any DiskFile)
        case path(String, on: any Disk)

        fileprivate func file() throws(DiskError) -> any DiskFile {
            switch self {
            case .open(let file): file
            case .path(let path, let disk): try disk.open(path, .read)
            }
        }
    }

    /// What a probe has found.
    enum Verdict: Equatable {
        case readable
        case unreadable(DiskError)
        /// No call has reached the disk, as when the process lacks descriptors.
        case unknown
    }

    /// The most files of one kind that a probe reads.
    static let fileLimit = 8
    static let sector: UInt64 = 4096
    /// The number of sectors that are tried in each file, so that one bad sector does not fail it.
    private static let places: UInt64 = 4

    var samples: [Sample]

    /// Tries sectors until one can be read.
    ///
    /// `round` selects other sectors each time, because the drive may have cached the last ones.
    func run(round: UInt64 = 0) -> Verdict {
        var errors = [DiskError]()
        var small = [any DiskFile]()
        for sample in samples {
            do throws(DiskError) {
                let file = try sample.file()
                let sectors = (try file.length() + Self.sector - 1) / Self.sector
                if sectors == 1 { small.append(file) }
                if sectors > 1, read(file, sectors, round, &errors) { return .readable }
            } catch {
                if error.isDeviceError { errors.append(error) }
            }
        }
        // The file system may keep a small file in its cached metadata. Reading one therefore
        // counts only while there are too few errors to show a failed disk.
        for file in errors.count < Self.places ? small : [] where read(file, 1, round, &errors) {
            return .readable
        }
        return errors.first.map(Verdict.unreadable) ?? .unknown
    }

    /// Returns whether one of a few evenly spaced sectors of a file can be read, and collects the
    /// errors.
    private func read(
        _ file: any DiskFile, _ sectors: UInt64, _ round: UInt64, _ errors: inout [DiskError]
    ) -> Bool {
        let view = UncachedFile(file, end: .max, pacer: Pacer(nil)) { false }
        let count = min(sectors, Self.places)
        // Multiplying by this large odd number scatters consecutive rounds over the file.
        let first = (round &* 0x9e37_79b1) % sectors
        var bytes = ByteBuffer()
        for place in 0..<count {
            let number = (first + place * sectors / count) % sectors
            do throws(DiskError) {
                try view.readFromDisk(
                    at: number * Self.sector, count: Int(Self.sector), into: &bytes)
                return true
            } catch {
                if error.isDeviceError { errors.append(error) }
            }
        }
        return false
    }

    /// Throws if no part of a file can be read, so that what seems damaged in it may be intact.
    package static func requireReadable(_ file: any DiskFile) throws(DiskError) {
        if case .unreadable(let error) = ReadProbe(samples: [.open(file)]).run() { throw error }
    }

    /// Returns whether some part of a file can be read, so that an error in it is a bad sector.
    static func isReadable(_ file: any DiskFile) -> Bool {
        ReadProbe(samples: [.open(file)]).run() == .readable
    }
}
