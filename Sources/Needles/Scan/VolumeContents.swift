package import Model
import Platform

/// Iterates over the verified writes and deletes in a volume's data file, in file order.
///
/// The volume is only read, and may be in use by a server.
package struct VolumeContents {
    /// A write or delete; the last change of a key wins.
    package struct Change: Sendable, Equatable {
        /// The needle's key.
        package let key: NeedleKey
        /// The needle's cookie.
        package let cookie: UInt32
        /// The stored CRC-32C of the data; SeaweedFS before 3.09 stored it in a transformed, legacy
        /// form.
        package let checksum: UInt32
        /// The record's size field; 0 for a delete, or for an empty file that SeaweedFS wrote.
        package let size: UInt32
        /// Whether the file was deleted.
        package let isDelete: Bool
    }

    /// The length of the data file when it was opened.
    package let length: UInt64
    /// The number of damaged ranges skipped so far.
    package private(set) var damages = 0
    private var cursor: RecordCursor

    /// Returns the volumes that have a data file in `directory`.
    package static func volumes(in directory: String) throws(NeedleError) -> [VolumeName] {
        let files = try disk { () throws(DiskError) in try PosixDisk().list(directory) }
        return files.filter { $0.hasSuffix(".dat") }.compactMap { file in
            VolumeName(baseName: String(file.dropLast(4)))
        }
    }

    /// Opens a volume in `directory`.
    ///
    /// Pass `indexDirectory` if its index is stored separately.
    package init(
        directory: String, indexDirectory: String? = nil, name: VolumeName
    ) throws(NeedleError) {
        let real = PosixDisk()
        let paths = VolumePaths(
            directory: directory, indexDirectory: indexDirectory ?? directory, name: name)
        let file = try disk { () throws(DiskError) in try real.open(paths.data, .read) }
        let data = try DataFile(volume: name.id, opening: file)
        length = try disk { () throws(DiskError) in try file.length() }
        let index = try VolumeContents.index(of: data, paths)
        cursor = RecordCursor(
            data, to: length, emptyFiles: try EmptyFiles(of: data, paths, on: real, index: index))
    }

    /// The current offset in the data file.
    package var position: UInt64 { cursor.position }

    /// Returns the next change, or `nil` at the end.
    package mutating func next() throws(NeedleError) -> Change? {
        while let (change, isDamaged) = try nextIncludingDamaged() {
            if !isDamaged { return change }
        }
        return nil
    }

    /// Like ``next()``, but also returns damaged records whose key is known, without a checksum.
    package mutating func nextIncludingDamaged() throws(NeedleError) -> (Change, isDamaged: Bool)? {
        func change(_ record: ScannedRecord) -> Change {
            Change(
                key: record.header.id, cookie: record.header.cookie, checksum: record.checksum,
                size: record.header.size, isDelete: record.isDelete)
        }
        while let step = try cursor.next() {
            switch step {
            case .record(let record): return (change(record), false)
            case .damage(let damage):
                if case .zeros = damage.kind { break }
                damages += 1
                if let record = damage.record { return (change(record.indexed), true) }
            }
        }
        return nil
    }

    /// Opens the newest index that belongs to this revision of the data file.
    private static func index(of data: DataFile, _ paths: VolumePaths) throws(NeedleError)
        -> NeedleIndex?
    {
        for number in paths.indexGenerations() {
            let index = try NeedleIndex(
                volume: paths.name.id, path: paths.index(number), readOnly: true)
            if try index.checkpoint()?.revision == data.superBlock.revision { return index }
        }
        return nil
    }
}
