import Model
import Needles
import ReplicaControl

/// Brings the local replica in sync with its peers, compares it with them, or repairs its damage.
///
/// Every step is idempotent, so interrupted work is simply restarted.
struct Reconciler {
    /// Runs a volume write on a thread that may block, or throws if writing is no longer allowed.
    typealias Write =
        @Sendable (@escaping @Sendable () throws -> Void) async throws(StepError) -> Void

    let access: ReplicaAccess
    let write: Write
    /// Is told the keys that are about to get another version.
    var willChange: @Sendable ([NeedleKey]) -> Void = { _ in }

    init(volume: Volume, environment: any ReplicaEnvironment, write: @escaping Write) {
        access = ReplicaAccess(volume: volume, environment: environment)
        self.write = write
    }

    /// Updates the local replica from the source replicas of `reconciliation`.
    ///
    /// The rule `mirror` makes the local replica equal to the first source, and the other rules
    /// merge the sources into it. A source that is not fenced may change meanwhile, and those
    /// changes may be missed.
    ///
    /// - Returns: `files` counts the files that were written, deleted or repaired. `displaced`
    ///   counts the local records that were backed up before being replaced or deleted.
    func run(
        _ reconciliation: Reconciliation, follower: ChangeFollower? = nil
    ) async throws(StepError) -> (files: UInt64, displaced: UInt64) {
        let rule = reconciliation.rule
        let sources = reconciliation.sources
        guard rule != .mirror || !sources.isEmpty else {
            throw StepError(.refused, "volume \(access.volume.id): there is no replica to mirror")
        }
        try await access.prepareFingerprints()
        var diff = ReplicaDiff(access, peers: rule == .mirror ? [sources[0]] : sources)
        var copier = DifferenceCopier(self, reconciliation)
        let lastAppend = access.volume.lastAppend
        let round =
            rule == .mirror ? try await follower?.begin(from: sources, access, &copier) : nil
        let needsComparison = round?.hasFollowed != true || sources[0].fence != nil
        var lateChanges = reconciliation.keepsOwnFrom.map {
            LateChanges(access, keepingOwnFrom: $0)
        }
        while needsComparison, var rows = try await diff.next() {
            if lateChanges != nil {
                try await lateChanges?.add(rows, to: &copier)
                continue
            }
            if rule == .mergeLater { rows = rows.map { $0.keepingChanges(after: lastAppend) } }
            // An incomplete source may have lost records, so merge with it instead of mirroring it.
            try await copier.copy(rows, takesLatest: rule != .mirror || diff.hasIncompletePeer)
        }
        try await lateChanges?.flush(to: &copier)
        let healed = try await heal(from: sources, readsAll: false).files
        let volume = access.volume
        if rule == .mirror, sources[0].fence != nil, !diff.hasIncompletePeer {
            try await write { try volume.markComplete() }
        }
        if let round, sources[0].fence == nil { follower?.finish(round.ends) }
        return (copier.files + healed, copier.displaced)
    }

    /// Counts the files and deletes that this replica has and all `peers` lack.
    ///
    /// Expired and damaged local files are not counted, and differences in compression are ignored.
    /// A peer whose record is known to be damaged is treated as lacking the file. With
    /// `onlyUnhealed`, a file counts only if it is so damaged on every peer that its version there
    /// is unknown.
    func compare(with peers: [ReplicaPeer], onlyUnhealed: Bool = false) async throws(StepError)
        -> UInt64
    {
        try await access.prepareFingerprints()
        var diff = ReplicaDiff(access, peers: peers)
        var count: UInt64 = 0
        while var rows = try await diff.next() {
            if onlyUnhealed {
                rows.removeAll { row in
                    row.own?.content == nil
                        || row.others.contains { $0?.content != KeyState.unknownFingerprint }
                }
            }
            let lone = rows.filter { row in
                guard let content = row.own?.content else { return false }
                return !row.others.contains { $0?.content == content && $0?.isDamaged == false }
            }
            var keys = Set(lone.map(\.key))
            for (position, peer) in peers.enumerated() {
                let shared = lone.filter {
                    keys.contains($0.key) && $0.others[position]?.content != nil
                }
                keys.subtract(try await recompressed(shared.map(\.key), at: peer))
            }
            for key in keys.sorted()
            where try await access.run({ try $0.hasIntactFile(key) }) {
                count += 1
            }
            count += try await uniqueDeletes(among: rows, peers)
        }
        return count
    }

    /// Counts the tombstones of files that a peer still serves and no peer has deleted.
    private func uniqueDeletes(
        among rows: [ReplicaDiff.Row], _ peers: [ReplicaPeer]
    ) async throws(StepError) -> UInt64 {
        let deleted = rows.filter { row in
            row.own?.isDeleted == true && !row.others.contains { $0?.isDeleted == true }
        }
        var served = Set<NeedleKey>()
        for (position, peer) in peers.enumerated() {
            let keys = deleted.filter { $0.others[position] != nil }.map(\.key)
            // Fetch the records, because a key listing does not show whether a file has expired.
            var fetcher = RecordFetcher(keys.filter { !served.contains($0) }, from: peer, access)
            while let outcomes = try await fetcher.next() {
                for (key, outcome) in outcomes {
                    if case .absent = outcome { continue }
                    served.insert(key)
                }
            }
        }
        return UInt64(served.count)
    }

    /// Returns the keys whose file on `peer` differs from the local file only in compression.
    private func recompressed(
        _ keys: [NeedleKey], at peer: ReplicaPeer
    ) async throws(StepError) -> [NeedleKey] {
        var same: [NeedleKey] = []
        var fetcher = RecordFetcher(keys, from: peer, access)
        while let outcomes = try await fetcher.next() {
            same += try await access.run { [environment = access.environment] volume in
                outcomes.compactMap { key, outcome in
                    guard case .intact(let other) = outcome,
                        let own = try? volume.read(
                            key, cookie: other.cookie, streamsBase: false, acceptsOutdated: true),
                        own.isCompressed || other.content.isCompressed
                    else { return nil }
                    // Hash the local metadata with the peer's data. The result equals the peer's
                    // hash (fingerprint) only if the metadata is the same.
                    var mixed = NeedleContent(copying: own, body: other.content.body)
                    mixed.isCompressed = other.content.isCompressed
                    mixed.checksum = other.content.checksum
                    let fingerprint = volume.fingerprint(
                        key: key, cookie: own.cookie, content: mixed)
                    return fingerprint == other.fingerprint
                        && environment.decompressesEqually(own, other.content) ? key : nil
                }
            }
        }
        return same
    }
}
