import Bytes
package import Model
import Platform
import Locks

/// A list of one replica's writes and deletes, for comparison with another replica.
///
/// Entries take 24 bytes each in an anonymous temporary file, so memory use does not grow with the
/// volume.
package final class FileListing: Sendable {
    /// A file that was stored or deleted.
    package struct Entry: Sendable, Equatable {
        package var key: NeedleKey
        package var cookie: UInt32 = 0
        package var checksum: UInt32 = 0
        /// Size field of the record; 0 for an empty file.
        package var size: UInt32
        package var state: State

        package enum State: UInt32, Sendable {
            case deleted
            /// The file exists, and the entry has its cookie and checksum.
            case known
            /// The file exists, but its cookie and checksum must be fetched from the server.
            case listed
            /// The file exists, but its record fails verification.
            case damaged
        }

        static let bytes = 24

        package init(
            key: NeedleKey, cookie: UInt32 = 0, checksum: UInt32 = 0, size: UInt32, state: State
        ) {
            self.key = key
            self.cookie = cookie
            self.checksum = checksum
            self.size = size
            self.state = state
        }

        /// This entry, or `nil` if it is a delete.
        package var live: Entry? { state == .deleted ? nil : self }
    }

    private let file: any DiskFile
    private let progress = Mutex((buffer: ByteBuffer(), written: UInt64(0)))

    /// The size of each read and write in bytes, a multiple of the entry size.
    private static let piece = Entry.bytes << 15

    package init() throws(ClientFailure) {
        let directory = PosixDisk.temporaryDirectory
        do {
            file = try PosixDisk().openNameless(in: directory)
        } catch {
            throw ClientFailure(
                "cannot create a temporary file in \(directory): \(error); set TMPDIR to another "
                    + "directory")
        }
    }

    package var count: Int {
        progress.withLock { Int($0.written) + $0.buffer.readableBytes } / Entry.bytes
    }

    package func append(_ entry: Entry) throws(ClientFailure) {
        let problem = progress.withLock { progress -> DiskError? in
            progress.buffer.writeMultipleIntegers(
                entry.key, entry.cookie, entry.checksum, entry.size, entry.state.rawValue)
            guard progress.buffer.readableBytes >= FileListing.piece else { return nil }
            return flush(&progress)
        }
        if let problem { throw ClientFailure("cannot write the file list: \(problem)") }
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

    /// Returns the last write or delete of each key for which `key % parts == part`.
    fileprivate func lastChanges(part: Int, of parts: Int) throws(ClientFailure) -> [NeedleKey:
        Entry]
    {
        var found: [NeedleKey: Entry] = [:]
        var offset: UInt64 = 0
        let (problem, length) = progress.withLock { (flush(&$0), $0.written) }
        if let problem { throw ClientFailure("cannot write the file list: \(problem)") }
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
                throw ClientFailure("cannot read the file list: \(error)")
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

    private static func part(of key: NeedleKey, _ parts: Int) -> Int {
        Int(key % UInt64(parts))
    }
}

/// Joins two listings by key, one partition of the keys at a time to bound memory use.
package struct ListingPairs {
    /// The last entry for a key in each listing, which may be a delete.
    package struct Pair: Sendable {
        package let key: NeedleKey
        package let left, right: FileListing.Entry?
    }

    private let left, right: FileListing
    private let parts: Int
    private var part = 0

    /// Chooses the number of partitions so that each has at most about `keys` keys per listing.
    package init(_ left: FileListing, _ right: FileListing, keys: Int = 1 << 20) {
        self.left = left
        self.right = right
        parts = max(left.count, right.count) / keys + 1
    }

    /// Returns the pairs of the next partition that satisfy `wanted`, in key order.
    ///
    /// Returns `nil` when no partition is left.
    package mutating func next(where wanted: (Pair) -> Bool) throws(ClientFailure) -> [Pair]? {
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
