package import Model
import Needles
package import ReplicaControl

/// Answers queries about one replica, wherever that is.
package protocol QueryableReplica: Sendable {
    /// The replica's server, for messages.
    var name: String { get }
    func read(_ query: PeerRead.Query) async throws(StepError) -> PeerReadReply
}

/// Reads a peer of the local replica, or without a peer, that replica itself.
private struct MemberReader: QueryableReplica {
    let access: ReplicaAccess
    let peer: ReplicaPeer?

    var name: String { peer.map { "\($0.address)" } ?? "this server" }

    func read(_ query: PeerRead.Query) async throws(StepError) -> PeerReadReply {
        if let peer { return try await access.read(query, from: peer) }
        return try await access.run { try ReplicaSource(volume: $0).respond(query) }
    }
}

/// Iterates, in key order, over the differences between one replica and its peers.
///
/// Each file has a hash, its *fingerprint*, and a key range's *digest* sums those hashes.
/// The comparison narrows in three steps: the *sections* whose digests the index stores, smaller
/// ranges within the sections that differ, and the keys of the ranges that differ. Its cost
/// therefore follows the differences, not the size of the volume. No file data is read.
package struct ReplicaDiff {
    /// A key that is missing, damaged or different on some replica.
    package struct Row: Sendable {
        package let key: NeedleKey
        package var own: PeerReadReply.Key?
        /// The key's state on each peer, in the order of `peers`.
        package var others: [PeerReadReply.Key?]

        /// Returns the row with only those changes of incomplete peers that are later than `time`.
        ///
        /// A file counts only if it is known to be the peer's newest version.
        func keepingChanges(after time: UInt64) -> Row {
            let later = others.map { state -> PeerReadReply.Key? in
                guard let state, state.appendTime > time else { return nil }
                let isCurrent =
                    state.followsGaps && state.fingerprint != KeyState.unknownFingerprint
                return state.isDeleted || isCurrent ? state : nil
            }
            return Row(key: key, own: own, others: later)
        }
    }

    /// The maximum number of local keys that one range digest covers.
    static let keysPerRange = 1024

    private let own: any QueryableReplica
    private let peers: [any QueryableReplica]
    /// The keys whose sections were not compared yet.
    private var uncompared: ClosedRange<NeedleKey>? = 0...NeedleKey.max
    /// The keys of sections that may differ, and whose ranges were not compared yet, ascending.
    private var suspect: [ClosedRange<NeedleKey>] = []
    /// The ranges whose digests differ and whose individual keys have not been compared yet, in
    /// ascending order.
    private var differing: [ClosedRange<NeedleKey>] = []
    /// Whether a peer has reported that it is incomplete, meaning that it may have lost records.
    private(set) var hasIncompletePeer = false

    /// Creates a diff; without peers, every live file counts as a difference.
    package init(own: any QueryableReplica, peers: [any QueryableReplica]) {
        self.own = own
        self.peers = peers
    }

    /// Creates a diff of the local replica.
    init(_ access: ReplicaAccess, peers: [ReplicaPeer]) {
        own = MemberReader(access: access, peer: nil)
        self.peers = peers.map { MemberReader(access: access, peer: $0) }
    }

    /// Returns the next batch of differences, possibly empty, or `nil` at the end.
    package mutating func next() async throws(StepError) -> [Row]? {
        guard differing.isEmpty else { return try await list(differing.removeFirst()) }
        if !suspect.isEmpty {
            try await compareRanges()
        } else if let keys = uncompared {
            try await compareSections(from: keys)
        } else {
            return nil
        }
        return []
    }

    private mutating func compareSections(
        from keys: ClosedRange<NeedleKey>
    ) async throws(StepError) {
        let sections = try await own.read(.sections(keys)).ranges
        guard let last = sections.last?.keys.upperBound, !peers.isEmpty else {
            suspect = [keys]
            uncompared = nil
            return
        }
        uncompared = keys.after(last)
        suspect = try await differences(among: sections)
    }

    private mutating func compareRanges() async throws(StepError) {
        let ranges = try await own.read(.digests(suspect)).ranges
        guard let last = ranges.last?.keys.upperBound else {
            throw StepError(.failed, "\(own.name) sent no digests")
        }
        suspect = suspect.compactMap { $0.lowerBound > last ? $0 : $0.after(last) }
        differing = try await differences(among: ranges)
    }

    /// Returns the keys of the ranges in which some peer differs; neighbours are joined.
    private mutating func differences(
        among ranges: [RangeDigest]
    ) async throws(StepError) -> [ClosedRange<NeedleKey>] {
        var positions = Set<UInt32>()
        for peer in peers {
            positions.formUnion(try await read(.differences(ranges), from: peer).differences)
        }
        var found: [ClosedRange<NeedleKey>] = []
        for (position, range) in ranges.map(\.keys).enumerated()
        where peers.isEmpty || positions.contains(UInt32(position)) {
            if let last = found.last, last.upperBound + 1 == range.lowerBound {
                found[found.count - 1] = last.lowerBound...range.upperBound
            } else {
                found.append(range)
            }
        }
        return found
    }

    /// Fetches one page of keys in `range` from every replica, and returns the keys that differ.
    ///
    /// The comparison stops where the first full page ends. The rest of `range` goes back into
    /// `differing`.
    private mutating func list(_ range: ClosedRange<NeedleKey>) async throws(StepError) -> [Row] {
        let own = try await self.own.read(.keys(range)).keys
        var others: [[PeerReadReply.Key]] = []
        for peer in peers {
            let keys = try await read(.keys(range), from: peer).keys
            guard keys.allSatisfy({ range.contains($0.key) }) else {
                throw StepError(.failed, "\(peer.name) listed keys that were not asked for")
            }
            others.append(keys)
        }
        let ends = ([own] + others).filter { $0.count >= PeerRead.keyLimit }.compactMap(\.last?.key)
        let last = ends.min() ?? range.upperBound
        if let rest = range.after(last) { differing.insert(rest, at: 0) }
        let none = [PeerReadReply.Key?](repeating: nil, count: peers.count)
        var rows: [NeedleKey: Row] = [:]
        for state in own where state.key <= last {
            rows[state.key] = Row(key: state.key, own: state, others: none)
        }
        for (position, states) in others.enumerated() {
            for state in states where state.key <= last {
                rows[state.key, default: Row(key: state.key, others: none)].others[position] = state
            }
        }
        return rows.values.filter { row in
            row.others.isEmpty
                || row.others.contains { $0?.content != row.own?.content || $0?.isDamaged == true }
        }.sorted { $0.key < $1.key }
    }

    private mutating func read(
        _ query: PeerRead.Query, from peer: any QueryableReplica
    ) async throws(StepError) -> PeerReadReply {
        let reply = try await peer.read(query)
        if reply.isIncomplete { hasIncompletePeer = true }
        return reply
    }
}

/// Runs disk work on the local replica and reads from its peers, checking for task cancellation
/// before each call.
struct ReplicaAccess: Sendable {
    let volume: Volume
    let environment: any ReplicaEnvironment

    /// Runs `work` on a thread that may block on the disk; `isLong` keeps long-running work from
    /// delaying short work.
    func run<R: Sendable>(
        isLong: Bool = false, _ work: @escaping @Sendable (Volume) throws -> R
    ) async throws(StepError) -> R {
        try checkCancellation()
        return try await environment.run(for: volume.id, isLong: isLong) { [volume] in
            try work(volume)
        }
    }

    /// Computes the fingerprints that the local replica lacks.
    ///
    /// If none is missing, this returns without queueing behind other volumes' long-running work,
    /// because a fenced replica accepts no writes while it waits.
    func prepareFingerprints() async throws(StepError) {
        guard volume.digest == nil else { return }
        try await run(isLong: true) { try $0.prepareFingerprints() }
    }

    func read(
        _ query: PeerRead.Query, from peer: ReplicaPeer
    ) async throws(StepError) -> PeerReadReply {
        try checkCancellation()
        let read = PeerRead(volume: volume.id, openID: peer.openID, fence: peer.fence, query: query)
        return try await environment.read(read, from: peer.address)
    }

    func checkCancellation() throws(StepError) {
        guard Task.isCancelled else { return }
        throw StepError(.cancelled, "volume \(volume.id): the comparison of replicas was stopped")
    }
}
