import Bytes
import Locks
import Platform

/// The small file that says how far a ``BlobStore``'s index by name reaches, so that it opens at once.
///
/// The file is never synced. If it is lost or outdated, or the table was copied or edited, the table
/// is compared with the volume instead.
struct KeyIndexFile {
    let volume: Volume

    private var table: String { volume.paths.orderedIndex }
    private var path: String { volume.paths.orderedPosition }

    /// Records what the table has; with `isChanging`, it may have more when it is next opened.
    ///
    /// A table that is changing is recognized by its identity, since LMDB keeps it whole in a crash.
    func write(_ stored: OrderedIndex.Stored, isChanging: Bool = false) {
        var bytes = ByteBuffer()
        let numbers = [stored.position.offset, stored.position.lastAppend]
        for number in numbers + [isChanging ? FileIdentity.of(table) : 0] + stored.stamp.numbers {
            bytes.writeInteger(number)
        }
        bytes.writeInteger(UInt64(CRC32C.checksum(bytes.readableBytesSpan)))
        let disk = PosixDisk()
        try? disk.open(path, disk.exists(path) ? .readWrite : .create).write(
            bytes.readableBytesSpan, at: 0)
    }

    /// Returns what the table has, or `nil` unless the file fits both the table and the data file.
    func read() -> OrderedIndex.Stored? {
        var bytes = ByteBuffer(bytes: (try? PosixDisk().readFile(path, limit: 64)) ?? [])
        guard bytes.readableBytes == 64, let stamp = FileStamp(of: table) else { return nil }
        let checksum = CRC32C.checksum(bytes.readableBytesSpan.extracting(0..<56))
        let numbers = (0..<8).map { _ in bytes.readInteger(as: UInt64.self) ?? 0 }
        let offset = numbers[0]
        let time = numbers[1]
        let identity = numbers[2]
        guard numbers[7] == checksum, endsRecord(offset, appendedAt: time),
            numbers[3..<7].elementsEqual(stamp.numbers)
                || (identity != 0 && identity == FileIdentity.of(table))
        else { return nil }
        return .init(
            position: .init(file: volume.position.file, offset: offset, lastAppend: time),
            stamp: stamp)
    }

    /// Returns whether the data file has the mark with which a position ends; a compaction drops it.
    private func endsRecord(_ offset: UInt64, appendedAt time: UInt64) -> Bool {
        let (data, end) = volume.state.withLock { ($0.generation.data, $0.end) }
        guard offset >= data.superBlock.firstRecord + data.length(size: 0) else {
            return offset == data.superBlock.firstRecord && data.superBlock.revision == 0
        }
        var reader = HeaderReader(data: data, length: min(offset, end))
        return (try? reader.appendTime(at: offset - data.length(size: 0), size: 0)) == time
            && offset <= end
    }

    func remove() { try? PosixDisk().remove(path) }
}
