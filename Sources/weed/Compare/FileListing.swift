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

        /// The file; `nil` if it was deleted.
        var live: Entry? { state == .deleted ? nil : self }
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

    /// The last change of each key, deletes included, of one of `parts` parts of all keys.
    fileprivate func lastChanges(part: Int, of parts: Int) throws(CommandFailure) -> [NeedleKey:
        Entry]
    {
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

/// Pairs the last changes of two listings by key, in parts that fit into memory.
struct ListingPairs {
    /// A key as the two listings have it, deletes included.
    struct Pair: Sendable {
        let key: NeedleKey
        let left, right: FileListing.Entry?
    }

    private let left, right: FileListing
    private let parts: Int
    private var part = 0

    /// About `keys` keys of each side are held at once.
    init(_ left: FileListing, _ right: FileListing, keys: Int = 1 << 20) {
        (self.left, self.right) = (left, right)
        parts = max(left.count, right.count) / keys + 1
    }

    /// The pairs of the next part that are `wanted`, in key order; `nil` behind the last part.
    mutating func next(where wanted: (Pair) -> Bool) throws(CommandFailure) -> [Pair]? {
        guard part < parts else { return nil }
        let one = try left.lastChanges(part: part, of: parts)
        let other = try right.lastChanges(part: part, of: parts)
        part += 1
        let keys = Array(one.keys) + other.keys.filter { one[$0] == nil }
        return keys.compactMap { key in
            let pair = Pair(key: key, left: one[key], right: other[key])
            return wanted(pair) ? pair : nil
        }.sorted { $0.key < $1.key }
    }
}
