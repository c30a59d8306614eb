import Erasure
import Model
import ReplicaControl
import Locks

/// Reads a data file from SeaweedFS's shards in one particular way; its methods block.
///
/// The shards have no checksums, so the caller verifies the record, and tries another reader if it
/// is damaged; see ``UnconvertedSearch``.
final class UnconvertedReader: Sendable {
    enum Method: Equatable {
        /// Reads the data shard, and computes its bytes only if it does not supply them.
        case direct
        /// Reads all shards, and leaves out those that the parity proves wrong.
        case checked
        /// Reads directly, but treats one shard as missing.
        case without(Int)
    }

    enum Failure: Error {
        /// A holder knows that the file is deleted.
        case deleted
        /// Too few shards supplied a range.
        case unavailable(StepError)
        /// A holder whose answer is required gave none.
        case interrupted(StepError)
    }

    private typealias Copy = (number: Int, server: PeerAddress?)

    let layout: ShardLayout
    let method: Method
    private let peers: UnconvertedPeers
    private let settings: UnconvertedSettings
    private let used = Mutex<Set<Int>>([])

    init(
        _ method: Method, _ layout: ShardLayout, _ peers: UnconvertedPeers,
        _ settings: UnconvertedSettings
    ) {
        self.method = method
        self.layout = layout
        self.peers = peers
        self.settings = settings
    }

    /// The shards that have contributed to a result.
    var usedShards: [Int] { used.withLock { $0.sorted() } }

    /// Returns a range of the data file; `key` names the file whose record begins there.
    ///
    /// SeaweedFS records a delete only on the holder of the record's first byte, which the key asks.
    func read(at offset: UInt64, count: Int, key: NeedleKey = 0) throws(Failure) -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < count {
            let length = min(count - bytes.count, UnconvertedRequest.lengthLimit)
            for extent in layout.extents(at: offset + UInt64(bytes.count), length: length) {
                bytes += try read(extent, key: bytes.isEmpty ? key : 0)
            }
        }
        return bytes
    }

    /// Returns a range of every shard that supplies it.
    func stripe(at offset: UInt64, length: Int) throws(Failure) -> UncheckedStripe {
        var round = Round(self, offset: offset, length: length, key: 0, isPatient: true)
        try round.fetch(upTo: settings.ratio.total)
        return round.stripe
    }

    private func read(_ extent: ShardLayout.Extent, key: NeedleKey) throws(Failure) -> [UInt8] {
        var problem = ""
        for isPatient in peers.isFixed ? [true] : [false, true] {
            if isPatient, !peers.isFixed { peers.relocate() }
            var round = Round(
                self, offset: extent.offset, length: extent.length, key: key, isPatient: isPatient)
            if method == .checked {
                try round.fetch(upTo: settings.ratio.total)
                round.stripe.dropDamaged()
            } else {
                try round.fetch(upTo: 1, only: extent.shard)
                if round.stripe.present.isEmpty {
                    try round.fetch(upTo: settings.ratio.data)
                    try round.askTheRestForDelete()
                }
            }
            let present = round.stripe.present
            used.withLock { $0.formUnion(present) }
            if let bytes = round.stripe.part(extent.shard) { return bytes }
            problem =
                "volume \(peers.name.id): shard \(extent.shard) is unavailable, and only "
                + "\(present.count) of the \(settings.ratio.data) shards that would restore it "
                + "answered" + (round.lastError.map { ": \($0)" } ?? "")
        }
        throw .unavailable(StepError(.unreachable, problem))
    }

    /// One attempt to collect a range of several shards, which asks each copy at most once.
    private struct Round {
        var stripe: UncheckedStripe
        var lastError: StepError?
        private let reader: UnconvertedReader
        private let offset: UInt64
        private let length: Int
        private let key: NeedleKey
        private let isPatient: Bool
        private var untried: [Copy]
        private var asked: Set<PeerAddress?> = [nil]

        init(
            _ reader: UnconvertedReader, offset: UInt64, length: Int, key: NeedleKey,
            isPatient: Bool
        ) {
            self.reader = reader
            self.offset = offset
            self.length = length
            self.key = key
            self.isPatient = isPatient
            let ratio = reader.settings.ratio
            stripe = UncheckedStripe(ratio)
            untried = (reader.peers.local?.numbers ?? []).map { ($0, nil) }
            untried += reader.peers.locations(isPatient: isPatient).map { ($0.number, $0.server) }
            untried.removeAll { $0.number >= ratio.total || reader.method == .without($0.number) }
        }

        /// Reads copies until `count` shards are present or no copy is left.
        mutating func fetch(upTo count: Int, only wanted: Int? = nil) throws(Failure) {
            while true {
                var taken = Set(stripe.present)
                var batch = [Copy]()
                for copy in untried
                where taken.count < count && (wanted == nil || wanted == copy.number) {
                    if taken.insert(copy.number).inserted { batch.append(copy) }
                }
                guard !batch.isEmpty else { return }
                untried.removeAll { copy in batch.contains { $0 == copy } }
                for (copy, bytes) in zip(batch, try ask(batch, length: length)) {
                    if let bytes { stripe.add(bytes, of: copy.number) }
                }
            }
        }

        /// Asks the remaining holders, because SeaweedFS picks any if a file's shard is missing.
        mutating func askTheRestForDelete() throws(Failure) {
            var seen = asked
            let rest = untried.filter { key != 0 && seen.insert($0.server).inserted }
            _ = try ask(rest, length: 1)
        }

        private mutating func ask(_ copies: [Copy], length: Int) throws(Failure) -> [[UInt8]?] {
            asked.formUnion(copies.map(\.server))
            let results = reader.peers.ask(
                copies.map { number, server in
                    let key = server == nil ? 0 : key
                    return (server, .shard(number, offset: offset, length: length, key: key))
                }, isPatient: isPatient)
            var parts: [[UInt8]?] = []
            for result in results {
                switch result {
                case .success(let reply):
                    let isSame = reader.settings.matches(encodedAt: reply.encodedAt)
                    if isSame, reply.isDeleted { throw .deleted }
                    parts.append(isSame && reply.bytes.count == length ? reply.bytes : nil)
                case .failure(let error):
                    if reader.peers.isFixed, error.kind != .failed { throw .interrupted(error) }
                    lastError = error
                    parts.append(nil)
                }
            }
            return parts
        }
    }
}
