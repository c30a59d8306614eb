import Platform
import Synchronization

/// Receives a companion file: a file with a volume's base name, such as `3.notes`.
///
/// The caller must call ``finish()`` or ``abandon()``. After a crash, the partial file is removed
/// at the next start.
package final class IncomingCompanion: Sendable {
    private let disk: any Disk
    private let directory: String
    private let path: String
    private let file: any DiskFile
    private let length = Atomic<UInt64>(0)
    /// The length that the sender announced, or 0 if unknown.
    private let expected: UInt64

    init(
        _ path: String, in directory: String, on disk: any Disk, length: UInt64
    ) throws(NeedleError) {
        self.disk = disk
        self.directory = directory
        self.path = path
        expected = length
        let incoming = path + VolumePaths.incomingSuffix
        do throws(DiskError) {
            file = try disk.open(incoming, .create)
        } catch {
            guard error.isExists else { throw NeedleError(error) }
            throw .invalid("\(path) is already being received: retry when that transfer has ended")
        }
        do throws(DiskError) {
            if length > 0 { try file.reserve(at: 0, length: length) }
        } catch {
            try? disk.remove(incoming)
            throw NeedleError(error)
        }
    }

    /// Adds bytes at the end.
    ///
    /// Blocks.
    package func append(_ bytes: [UInt8]) throws(NeedleError) {
        let start = length.load(ordering: .relaxed)
        try Needles.disk { () throws(DiskError) in
            try unsafe file.write(bytes.span.bytes, at: start)
        }
        length.store(start + UInt64(bytes.count), ordering: .relaxed)
    }

    /// Durably renames the file to its final name, and returns its length.
    ///
    /// Blocks. Throws if the length differs from the announced one.
    package func finish() throws(NeedleError) -> UInt64 {
        let found = length.load(ordering: .relaxed)
        guard expected == 0 || found == expected else {
            throw .invalid("\(path): expected \(expected) bytes, found \(found); send it again")
        }
        try Needles.disk { () throws(DiskError) in
            try file.sync()
            try disk.rename(path + VolumePaths.incomingSuffix, to: path)
            try disk.syncDirectory(directory)
        }
        return found
    }

    /// Removes the partial file.
    ///
    /// Blocks.
    package func abandon() { try? disk.remove(path + VolumePaths.incomingSuffix) }
}

extension Volume {
    /// The extensions of a volume's own files, including those that only SeaweedFS uses.
    private static let reservedExtensions: Set<String> = [
        "dat", "idx", "vif", "lmdb", "cpd", "cpx", "cpc", "sdx", "rdb", "ldb", "note",
        "unavailable", "held", "replica", "incoming", "tmp",
    ]

    /// Returns the path of a companion file, or `nil` if the extension is invalid or reserved.
    private func companionPath(_ ending: String) -> String? {
        let letters = ending.dropFirst()
        guard ending.hasPrefix("."), (1...32).contains(letters.utf8.count),
            letters.utf8.allSatisfy({ (0x30...0x39).contains($0) || (0x61...0x7a).contains($0) }),
            !Volume.reservedExtensions.contains(String(letters))
        else { return nil }
        return "\(paths.directory)/\(paths.name)\(ending)"
    }

    /// Starts receiving a companion file with an extension such as `.notes`, replacing any old one.
    ///
    /// Blocks. Refuses the extensions of the volume's own files.
    package func receiveCompanion(
        _ ending: String, length: UInt64 = 0
    ) throws(NeedleError) -> IncomingCompanion {
        guard let path = companionPath(ending) else {
            throw .invalid(
                "volume \(id) is in use: cannot overwrite its \(ending); only other, alphanumeric "
                    + "file extensions are accepted")
        }
        return try IncomingCompanion(
            path, in: paths.directory, on: environment.disk, length: length)
    }

    /// Opens the companion file with the given extension; returns `nil` if there is none.
    ///
    /// Blocks.
    package func companion(_ ending: String) throws(NeedleError) -> DataSnapshot? {
        guard let path = companionPath(ending), environment.disk.exists(path) else { return nil }
        return try disk { () throws(DiskError) in
            let file = try environment.disk.open(path, .read)
            return DataSnapshot(file, length: try file.length())
        }
    }
}
