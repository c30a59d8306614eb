public import Model
internal import Platform

/// Iterates over the verified writes and deletes in a volume's data file, in file order.
///
/// The volume is only read, and may be in use by a server.
public struct VolumeContents {
    /// A write or delete; the last change of a key wins.
    public struct Change: Sendable, Equatable {
        /// The needle's key.
        public let key: NeedleKey
        /// The needle's cookie.
        public let cookie: UInt32
        /// The stored CRC-32C of the data; SeaweedFS before 3.09 stored it in a transformed, legacy
        /// form.
        public let checksum: UInt32
        /// The record's size field; 0 for a delete, or for an empty file that SeaweedFS wrote.
        public let size: UInt32
        /// Whether the file was deleted.
        public let isDelete: Bool
    }

    /// The length of the data file when it was opened.
    public let length: UInt64
    /// The number of damaged ranges skipped so far.
    public private(set) var damages = 0
    private var cursor: RecordCursor
    /// The offsets of records without data that an index lists as empty files, not deletes.
    private let empty: Set<UInt64>

    /// Returns the volumes that have a data file in `directory`.
    public static func volumes(in directory: String) throws(NeedleError) -> [VolumeName] {
        let files = try disk { () throws(DiskError) in try PosixDisk().list(directory) }
        return files.filter { $0.hasSuffix(".dat") }.compactMap { file in
            VolumeName(baseName: String(file.dropLast(4)))
        }
    }

    /// Opens a volume in `directory`.
    ///
    /// Pass `indexDirectory` if its index is stored separately.
    public init(
        directory: String, indexDirectory: String? = nil, name: VolumeName
    ) throws(NeedleError) {
        let real = PosixDisk()
        let paths = VolumePaths(
            directory: directory, indexDirectory: indexDirectory ?? directory, name: name)
        let file = try disk { () throws(DiskError) in try real.open(paths.data, .read) }
        let data = try DataFile(volume: name.id, opening: file)
        length = try disk { () throws(DiskError) in try file.length() }
        cursor = RecordCursor(data, to: length)
        empty = try VolumeContents.emptyFiles(paths, data, real)
    }

    /// The current offset in the data file.
    public var position: UInt64 { cursor.position }

    /// Returns the next change, or `nil` at the end.
    public mutating func next() throws(NeedleError) -> Change? {
        while let step = try cursor.next() {
            switch step {
            case .record(let record):
                let isEmpty = record.isMarkedEmpty || empty.contains(record.offset)
                return Change(
                    key: record.header.id, cookie: record.header.cookie, checksum: record.checksum,
                    size: record.header.size, isDelete: record.header.size == 0 && !isEmpty)
            case .damage(let damage):
                if case .zeros = damage.kind { break }
                damages += 1
            }
        }
        return nil
    }

    /// Returns whether a record with this size field and checksum stores an empty file.
    public static func isEmptyFile(size: UInt32, checksum: UInt32) -> Bool {
        size == 0 || size == Record.emptyFileSize && isSame(checksum, Record.emptyFileChecksum)
    }

    /// Returns whether two checksums are equal, allowing either to be in the legacy form.
    public static func isSame(_ one: UInt32, _ other: UInt32) -> Bool {
        Record.isRight(stored: one, for: other) || Record.isRight(stored: other, for: one)
    }

    /// Returns the offsets of the records that the indexes list as empty files.
    ///
    /// SeaweedFS writes the same record for an empty file as for a delete, so only an index can
    /// tell them apart.
    private static func emptyFiles(
        _ paths: VolumePaths, _ data: DataFile, _ disk: PosixDisk
    ) throws(NeedleError) -> Set<UInt64> {
        var found: Set<UInt64> = []
        let info = VolumeInfoFile(reading: paths.info, on: disk)
        let path = paths.foundLegacyIndex(disk)
        let declared = info?.bytesOffset
        if let rows = try LegacyIndex(opening: path, on: disk, data: data, declared: declared) {
            try rows.forEachRow { (row) throws(NeedleError) in
                if row.size == 0, row.offset > 0 { found.insert(row.offset) }
            }
        }
        for number in paths.indexGenerations() {
            let index = try NeedleIndex(
                volume: paths.name.id, path: paths.index(number), readOnly: true)
            guard try index.checkpoint()?.revision == data.superBlock.revision else { continue }
            try index.forEach { (_, entry) throws(NeedleError) in
                if let entry, entry.size == 0, !entry.isDeleted { found.insert(entry.offset) }
            }
            break
        }
        return found
    }
}
