import Model
import Needles
import ReplicaControl

/// A file fetched from another replica, with a verified checksum.
struct FetchedRecord: Sendable {
    let key: NeedleKey
    let cookie: UInt32
    let content: NeedleContent
    /// The hash of content and metadata that the file will have in the local replica.
    let fingerprint: UInt64
    /// The length and append time of the record on the peer.
    let length, appendTime: UInt64

    var checksum: UInt32 { content.checksum ?? 0 }

    init(
        _ record: ReceivedRecord, length: UInt64, appendTime: UInt64, for volume: Volume
    ) throws(NeedleError) {
        // The peer sends only live files, so a record without data is an empty file, not a
        // tombstone.
        let change =
            if case .deleteOrEmpty = record.change { record.emptied.change } else { record.change }
        guard case .write(let content) = change else { throw .invalid("it is a delete") }
        key = record.key
        cookie = record.cookie
        self.content = content
        self.length = length
        self.appendTime = appendTime
        fingerprint = volume.fingerprint(key: key, cookie: cookie, content: content)
    }
}

/// Fetches the records of some keys from one peer, a message at a time, and verifies their checksums.
///
/// The data of a large record goes to a spool file, not to memory.
struct RecordFetcher {
    enum Outcome: Sendable {
        case intact(FetchedRecord)
        /// The file is unknown, deleted or expired.
        case absent
        case damaged(RecordRemains)
        /// The record was replaced on the peer during the transfer, or was corrupted in transit.
        case garbled(String)
    }

    /// A partially received record.
    struct Partial: Sendable {
        var receiver: RecordReceiver
        let length, appendTime: UInt64
        var received: UInt64 = 0
    }

    private let access: ReplicaAccess
    private let peer: ReplicaPeer
    private var keys: ArraySlice<NeedleKey>
    private var partial: Partial?
    private var batchSize = PeerRead.keyLimit

    init(_ keys: [NeedleKey], from peer: ReplicaPeer, _ access: ReplicaAccess) {
        self.keys = keys[...]
        self.peer = peer
        self.access = access
    }

    /// Returns the next batch in the order of `keys`, possibly empty, or `nil` at the end.
    mutating func next() async throws(StepError) -> [(key: NeedleKey, outcome: Outcome)]? {
        guard !keys.isEmpty else { return nil }
        let asked = Array(keys.prefix(partial == nil ? batchSize : 1))
        let query = PeerRead.Query.records(asked, offset: partial?.received ?? 0)
        let pieces = try await access.read(query, from: peer)
            .records(for: asked, from: peer.address)
        let (outcomes, rest) = try await access.run { [partial] volume in
            try RecordFetcher.take(pieces, after: partial, for: volume)
        }
        partial = rest
        keys = keys.dropFirst(outcomes.count)
        return outcomes
    }

    /// Like ``next()``, but leaves out the keys that the peer fails to read, and ends if it is unreachable.
    ///
    /// One file in a lost base fails a whole request, although the peer may have the last copies of the others.
    mutating func nextReadable() async -> [(key: NeedleKey, outcome: Outcome)]? {
        do { return try await next() } catch {
            guard error.kind == .failed else { return nil }
            if batchSize == 1 || keys.count == 1 { keys.removeFirst() }
            batchSize = 1
            partial = nil
            return []
        }
    }

    /// Returns the records that the pieces complete, and the one that they leave unfinished; blocks.
    static func take(
        _ pieces: [PeerReadReply.Piece], after earlier: Partial?, for volume: Volume
    ) throws(NeedleError) -> ([(key: NeedleKey, outcome: Outcome)], Partial?) {
        var partial = earlier
        var outcomes: [(key: NeedleKey, outcome: Outcome)] = []
        for piece in pieces {
            guard let outcome = try take(piece, &partial, volume) else { break }
            outcomes.append((piece.key, outcome))
            partial = nil
        }
        return (outcomes, partial)
    }

    /// Adds a piece to its record; returns `nil` while the record is incomplete.
    private static func take(
        _ piece: PeerReadReply.Piece, _ partial: inout Partial?, _ volume: Volume
    ) throws(NeedleError) -> Outcome? {
        switch piece.condition {
        case .absent: return .absent
        case .damaged:
            return .damaged(RecordRemains(checksums: piece.checksums, length: piece.length))
        case .present: break
        }
        do throws(NeedleError) {
            let header = partial == nil ? DataSnapshot.headerBytes : 0
            var record =
                if let partial {
                    partial
                } else {
                    Partial(
                        receiver: try RecordReceiver(
                            header: Array(piece.bytes.prefix(header)),
                            version: UInt32(piece.version), for: volume), length: piece.length,
                        appendTime: piece.appendTime)
                }
            guard record.length == piece.length, !piece.bytes.isEmpty else {
                return .garbled("it was replaced while it was read")
            }
            partial = nil
            try record.receiver.take(Array(piece.bytes.dropFirst(header)))
            record.received += UInt64(piece.bytes.count)
            guard record.received >= record.length else {
                partial = record
                return nil
            }
            let fetched = try FetchedRecord(
                record.receiver.finish(), length: record.length, appendTime: record.appendTime,
                for: volume)
            return fetched.key == piece.key ? .intact(fetched) : .garbled("it has another key")
        } catch .invalid(let reason) {
            return .garbled(reason)
        }
    }
}
