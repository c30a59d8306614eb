import Bytes
import Model
import Needles
import ReplicaControl

/// Fetches records from a replica: small ones in batches, and large ones piece by piece.
///
/// The stream passes the pieces on as they are. The server that stores them assembles and verifies
/// the records, with `RecordFetcher`.
struct RecordStream: Sendable {
    /// A closure that takes either whole records, or one piece of a larger record with its offset.
    typealias Sink = ([PeerReadReply.Piece], _ offset: UInt64) async throws(StepError) -> Void

    /// How long a record that has partly arrived waits for the link.
    private static let patience = Duration.seconds(300)

    let source: SiteReplica
    let throttle: Throttle
    /// The expected size of a record.
    var bytesPerFile: UInt64

    init(_ source: SiteReplica, _ throttle: Throttle) {
        self.source = source
        self.throttle = throttle
        bytesPerFile = source.bytesPerFile
    }

    /// Passes the records of `keys` to `sink`, and returns how many large ones were replaced before
    /// they were complete.
    func deliver(_ keys: [NeedleKey], to sink: Sink) async throws(StepError) -> Int {
        var rest = keys[...]
        var size = Int(min(bytesPerFile, UInt64(PeerRead.byteLimit)))
        var replaced = 0
        while !rest.isEmpty {
            // The request has about as many keys as fit into one reply, because the others would
            // have to be sent again.
            let asked = Array(
                rest.prefix(min(PeerRead.keyLimit, 8 + PeerRead.byteLimit / max(1, size))))
            var unfinished: PeerReadReply.Piece?
            try await throttle.run(estimate: min(PeerRead.byteLimit, size * asked.count)) {
                () throws(StepError) in
                var pieces = try await source.read(.records(asked, offset: 0))
                    .records(for: asked, from: source.server)
                let first = pieces[0]
                if first.condition == .present, first.bytes.count < first.length {
                    pieces = [first]
                    unfinished = first
                }
                try await sink(pieces, 0)
                let bytes = pieces.reduce(0) { $0 + $1.bytes.count }
                rest = rest.dropFirst(pieces.count)
                size = bytes / pieces.count
                return bytes
            }
            if let unfinished, try await !finish(unfinished, sink) { replaced += 1 }
        }
        return replaced
    }

    /// Passes the verified content of a bucket's files, which fit into memory, to `body`.
    ///
    /// Returns whether all files were there. With `stopsAtGap`, nothing follows an absent file, and a
    /// damaged one is an error.
    func readContents(
        of keys: [NeedleKey], stopsAtGap: Bool = false,
        _ body: (NeedleKey, ByteBuffer) throws(StepError) -> Void
    ) async throws(StepError) -> Bool {
        let id = source.entry.volume
        var record: [UInt8] = []
        var isWhole = true
        let replaced = try await deliver(keys) { pieces, offset throws(StepError) in
            for piece in pieces where isWhole || !stopsAtGap {
                if stopsAtGap, piece.condition == .damaged {
                    throw StepError(
                        .refused, "a chunk in volume \(id) cannot be read: see `weed volume verify`"
                    )
                }
                guard piece.condition == .present else {
                    isWhole = false
                    continue
                }
                record = record.prefix(Int(offset)) + piece.bytes
                guard record.count >= piece.length else { continue }
                try body(piece.key, Self.content(of: record, version: piece.version, in: id))
            }
        }
        guard replaced == 0 else { throw StepError(.stale, "a file changed while it was read") }
        return isWhole
    }

    /// Verifies a whole record, and returns its content.
    static func content(of record: [UInt8], version: UInt8, in volume: VolumeID)
        throws(StepError) -> ByteBuffer
    {
        let detached = DetachedRecord(of: volume, version: version) { offset, count in
            Int(offset) + count <= record.count ? Array(record[Int(offset)...].prefix(count)) : nil
        }
        guard let body = try? detached?.read().body,
            let bytes = try? body.read(at: 0, count: Int(body.length)),
            bytes.readableBytes == body.length
        else { throw StepError(.stale, "a file of volume \(volume) has changed in transit") }
        return bytes
    }

    /// Delivers the remaining pieces of a large record; returns `false` if it was replaced
    /// meanwhile.
    private func finish(_ first: PeerReadReply.Piece, _ sink: Sink) async throws(StepError) -> Bool
    {
        var offset = UInt64(first.bytes.count)
        var isSame = true
        func next() async throws(StepError) -> Int {
            let piece = try await source.read(.records([first.key], offset: offset)).pieces.first
            // Another length shows that the record was replaced. If the length is the same, the
            // receiver notices by the checksum.
            guard let piece, !piece.bytes.isEmpty, piece.length == first.length else {
                isSame = false
                return 0
            }
            try await sink([piece], offset)
            offset += UInt64(piece.bytes.count)
            return piece.bytes.count
        }
        func attempt() async throws(StepError) {
            try await throttle.run(
                estimate: min(PeerRead.byteLimit, Int(first.length - offset)), next)
        }
        while isSame, offset < first.length {
            try await throttle.environment.retrying(
                for: Self.patience, if: { $0.kind == .unreachable }, attempt)
        }
        return isSame
    }
}
