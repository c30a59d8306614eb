import Model
import Raft

/// One frame of a large Raft snapshot, whose state is divided into numbered pages.
///
/// The encoding is: version (1 byte), sequence (4), page count (4), each page's number (8) and
/// bytes, then the Raft message as a byte string. Only the last part has a message, which holds the
/// snapshot without its pages.
struct SnapshotPart: Sendable, Hashable {
    private static let version: UInt8 = 1

    /// The part's position in its transfer, starting at 0.
    var sequence: UInt32
    var pages: [UInt64: [UInt8]] = [:]
    var message: Message?

    init(sequence: UInt32) { self.sequence = sequence }

    init(decoding bytes: [UInt8]) throws(RaftCodingError) {
        var input = RaftDecoder(bytes, of: "a part of a snapshot")
        try input.version(SnapshotPart.version)
        sequence = try input.integer()
        for _ in 0..<(try input.integer(UInt32.self)) {
            let number = try input.integer(UInt64.self)
            let page = try input.block()
            guard number < Snapshot.pageNumberLimit, page.count <= Snapshot.pageByteLimit else {
                throw input.invalid("page \(number)", "\(page.count) bytes")
            }
            pages[number] = page
        }
        let last = try input.block()
        if !last.isEmpty { message = try Message(decoding: last) }
        try input.end()
    }

    var encoded: [UInt8] {
        var out = RaftEncoder()
        out.put(SnapshotPart.version)
        out.put(sequence)
        out.put(UInt32(pages.count))
        for (number, page) in pages.sorted(by: { $0.key < $1.key }) {
            out.put(number)
            out.put(page)
        }
        out.put(message?.encoded ?? [])
        return out.bytes
    }
}

/// Cuts a snapshot message into parts.
struct SnapshotSplitter {
    /// The target size of a part, in bytes.
    static let partBytes = 128 << 10

    private var message: Message?
    private var pages: ArraySlice<(number: UInt64, bytes: [UInt8])>
    private var sequence: UInt32 = 0

    /// Returns `nil` unless the message is a snapshot with pages.
    init?(_ message: Message) {
        guard case .snapshot(var snapshot) = message.body, !snapshot.pages.isEmpty else {
            return nil
        }
        pages = snapshot.sortedPages[...]
        snapshot.pages = [:]
        self.message = message
        self.message?.body = .snapshot(snapshot)
    }

    /// The next part; `nil` after the last.
    mutating func next() -> SnapshotPart? {
        guard message != nil else { return nil }
        var part = SnapshotPart(sequence: sequence)
        sequence += 1
        if pages.isEmpty { part.message = message.take() }
        var bytes = 0
        while bytes < SnapshotSplitter.partBytes, let page = pages.popFirst() {
            part.pages[page.number] = page.bytes
            bytes += 12 + page.bytes.count
        }
        return part
    }
}

/// Reassembles a snapshot in memory; nothing is stored until the last part has arrived.
struct SnapshotAssembler {
    /// The connection whose transfer is under way.
    private(set) var connection: UInt64?
    private var pages: [UInt64: [UInt8]] = [:]
    private var expected: UInt32 = 0
    private var bytes = 0

    /// Adds a part, and returns the complete message after the last one.
    ///
    /// A part with sequence 0 aborts any transfer in progress. The sender of the aborted transfer
    /// retries if it is still the leader.
    mutating func add(_ part: SnapshotPart, from connection: UInt64) -> Message? {
        if part.sequence == 0 { self = SnapshotAssembler(connection: connection) }
        guard connection == self.connection else { return nil }
        // Add a fixed overhead per page, so that empty pages also count against the memory limit.
        bytes += part.pages.values.reduce(0) { $0 + 64 + $1.count }
        guard part.sequence == expected, expected < .max, bytes <= 2 * Snapshot.pagesByteLimit
        else {
            self = SnapshotAssembler()
            return nil
        }
        expected += 1
        pages.merge(part.pages) { $1 }
        guard var message = part.message else { return nil }
        defer { self = SnapshotAssembler() }
        guard case .snapshot(var snapshot) = message.body else { return nil }
        snapshot.pages = pages
        message.body = .snapshot(snapshot)
        return message
    }

    init(connection: UInt64? = nil) { self.connection = connection }
}
