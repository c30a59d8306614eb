public import Model
internal import Platform

/// Every change of the files of a volume on disk, in the order of its data file; each is verified.
///
/// Changes nothing. While a server writes to the volume, what it has written so far is found.
public struct VolumeContents {
    /// A file that was stored or deleted; the last change of a key counts.
    public struct Change: Sendable, Equatable {
        /// The needle's key.
        public let key: NeedleKey
        /// Its cookie.
        public let cookie: UInt32
        /// The checksum over its data, in either of the forms that are stored.
        public let checksum: UInt32
        /// Size field of the record; 0 for an empty file.
        public let size: UInt32
        /// Whether the file was deleted.
        public let isDelete: Bool
    }

    /// Length of the data file when this began.
    public let length: UInt64
    /// Places at which something is that is no record.
    public private(set) var damages = 0
    private var cursor: RecordCursor
    /// Where records without data lie that are no deletes, as an index says.
    private let empty: Set<UInt64>

    /// Volumes whose data files lie in a directory.
    public static func volumes(in directory: String) throws(NeedleError) -> [VolumeName] {
        let files = try disk { () throws(DiskError) in try PosixDisk().list(directory) }
        return files.filter { $0.hasSuffix(".dat") }.compactMap { file in
            VolumeName(baseName: String(file.dropLast(4)))
        }
    }

    /// Opens a volume of a directory; its index may lie in another one.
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

    /// Where we are in the data file.
    public var position: UInt64 { cursor.position }

    /// The next change; `nil` behind the last.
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

    /// Whether a record is that of an empty file, by its size field and its checksum.
    public static func isEmptyFile(size: UInt32, checksum: UInt32) -> Bool {
        size == 0 || size == Record.emptyFileSize && isSame(checksum, Record.emptyFileChecksum)
    }

    /// Whether two checksums are those of the same data.
    public static func isSame(_ one: UInt32, _ other: UInt32) -> Bool {
        Record.isRight(stored: one, for: other) || Record.isRight(stored: other, for: one)
    }

    /// The original's records of empty files are those of deletes: only an index tells them apart.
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
