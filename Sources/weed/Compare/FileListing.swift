internal import Bytes
internal import Model
internal import Platform
internal import Synchronization

/// What one side has of a volume, in the order in which it changed: 24 bytes for a change, in a nameless file, so
/// that memory does not grow with the volume.
final class FileListing: Sendable {
    /// A file that was stored or deleted.
    struct Entry: Sendable, Equatable {
        var key: NeedleKey
        var cookie: UInt32 = 0
        var checksum: UInt32 = 0
        /// Size field of the record; 0 for an empty file.
        var size: UInt32
        var state: State

        enum State: UInt32 {
            case deleted
            /// With its checksum.
            case known
            /// Only the server can tell its checksum.
            case listed
        }

        static let bytes = 24
    }

    private let file: any DiskFile
    private let progress = Mutex((buffer: ByteBuffer(), written: UInt64(0)))

    /// Bytes that are written and read at once: whole entries.
    private static let piece = Entry.bytes << 15

    /// An empty list.
    init() throws(CommandFailure) {
        let directory = Checked.temporaryDirectory
        do {
            file = try PosixDisk().openNameless(in: directory)
        } catch {
            throw CommandFailure(
                "cannot create a temporary file in \(directory): \(error); set TMPDIR to another "
                    + "directory")
        }
    }

    /// Entries so far.
    var count: Int {
        progress.withLock { Int($0.written) + $0.buffer.readableBytes } / Entry.bytes
    }

    /// Adds a change.
    func append(_ entry: Entry) throws(CommandFailure) {
        let problem = progress.withLock { progress -> DiskError? in
            progress.buffer.writeMultipleIntegers(
                entry.key, entry.cookie, entry.checksum, entry.size, entry.state.rawValue)
            guard progress.buffer.readableBytes >= FileListing.piece else { return nil }
            return flush(&progress)
        }
        if let problem { throw CommandFailure("cannot write the file list: \(problem)") }
    }

    private func flush(_ progress: inout (buffer: ByteBuffer, written: UInt64)) -> DiskError? {
        do throws(DiskError) {
            try file.write(progress.buffer.readableBytesSpan, at: progress.written)
        } catch {
            return error
        }
        progress.written += UInt64(progress.buffer.readableBytes)
        progress.buffer.clear()
        return nil
    }

    /// The files that are there in the end, of one of `parts` parts of all keys.
    func files(part: Int, of parts: Int) throws(CommandFailure) -> [NeedleKey: Entry] {
        try lastChanges(part: part, of: parts).filter { $0.value.state != .deleted }
    }

    /// The last change of each key, deletes included, of one of `parts` parts of all keys.
    func lastChanges(part: Int, of parts: Int) throws(CommandFailure) -> [NeedleKey: Entry] {
        var found: [NeedleKey: Entry] = [:]
        var offset: UInt64 = 0
        let (problem, length) = progress.withLock { (flush(&$0), $0.written) }
        if let problem { throw CommandFailure("cannot write the file list: \(problem)") }
        var buffer = ByteBuffer(capacity: FileListing.piece)
        while offset < length {
            let count = Int(min(UInt64(FileListing.piece), length - offset))
            buffer.clear()
            do throws(DiskError) {
                try unsafe buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: count) {
                    (memory) throws(DiskError) in
                    try unsafe file.read(
                        into: UnsafeMutableRawBufferPointer(rebasing: memory[..<count]), at: offset)
                }
            } catch {
                throw CommandFailure("cannot read the file list: \(error)")
            }
            while let (key, cookie, checksum, size, state) = buffer.readMultipleIntegers(
                as: (UInt64, UInt32, UInt32, UInt32, UInt32).self)
            {
                guard FileListing.part(of: key, parts) == part,
                    let state = Entry.State(rawValue: state)
                else { continue }
                found[key] = Entry(
                    key: key, cookie: cookie, checksum: checksum, size: size, state: state)
            }
            offset += UInt64(count)
        }
        return found
    }

    /// Which part a key is in; keys in a row are in different ones.
    private static func part(of key: NeedleKey, _ parts: Int) -> Int {
        Int(key % UInt64(parts))
    }
}
