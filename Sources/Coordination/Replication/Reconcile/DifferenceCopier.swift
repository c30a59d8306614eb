import Model
import Needles
import ReplicaControl

/// Chooses the winning version of each differing key, and applies it to the local replica.
struct DifferenceCopier {
    private typealias Key = PeerReadReply.Key

    private let reconciler: Reconciler
    private let sources: [ReplicaPeer]
    private let savesDisplaced: Bool
    private let saved: DisplacedRecords
    /// The versions that are being copied.
    private var winners: [NeedleKey: Key] = [:]
    /// The number of files written, deleted or recorded as lost.
    private(set) var files: UInt64 = 0
    /// The number of displaced records: local ones backed up before being replaced or deleted.
    private(set) var displaced: UInt64 = 0

    private var access: ReplicaAccess { reconciler.access }

    init(_ reconciler: Reconciler, _ reconciliation: Reconciliation) {
        self.reconciler = reconciler
        sources = reconciliation.sources
        savesDisplaced = reconciliation.savesDisplaced
        saved = DisplacedRecords(reconciler.access.volume)
    }

    /// Applies the winning version of each differing key to the local replica.
    ///
    /// With `takesLatest`, the latest write or delete on any replica wins. Otherwise the version on
    /// the first source wins.
    mutating func copy(_ rows: [ReplicaDiff.Row], takesLatest: Bool) async throws(StepError) {
        var deleted: [NeedleKey] = []
        var wanted = [[Key]](repeating: [], count: sources.count)
        winners = [:]
        for row in rows {
            guard let source = takesLatest ? DifferenceCopier.latest(row) : 0,
                row.others[source]?.content != row.own?.content
            else { continue }
            // A source without any record cannot date the delete, so it must not win a later merge.
            winners[row.key] =
                row.others[source]
                ?? Key(
                    key: row.key, fingerprint: 0, appendTime: 0, isDeleted: true, isDamaged: false)
            if let version = row.others[source], !version.isDeleted {
                wanted[source].append(version)
            } else {
                deleted.append(row.key)
            }
        }
        try await delete(deleted)
        for (source, versions) in wanted.enumerated() { try await fetch(versions, from: source) }
    }

    /// Returns the index of the source with the latest version, or `nil` if the local version is
    /// the latest.
    ///
    /// A tie goes to a delete, then to the larger content hash, so every replica makes the same
    /// choice.
    static func latest(_ row: ReplicaDiff.Row) -> Int? {
        func rank(_ state: Key) -> (UInt64, Int, UInt64) {
            (state.appendTime, state.isDeleted ? 1 : 0, state.content ?? 0)
        }
        var best = row.own
        var source = Int?.none
        for case (let position, let state?) in row.others.enumerated()
        where best.map({ rank($0) < rank(state) }) ?? true {
            best = state
            source = position
        }
        return source
    }

    private mutating func fetch(_ versions: [Key], from source: Int) async throws(StepError) {
        let peer = sources[source]
        let fingerprints = Dictionary(
            uniqueKeysWithValues: versions.map { ($0.key, $0.fingerprint) })
        var fetcher = RecordFetcher(versions.map(\.key), from: peer, access)
        var damaged: [DamagedVersion] = []
        while let outcomes = try await fetcher.next() {
            var records: [FetchedRecord] = []
            var absent: [NeedleKey] = []
            for (key, outcome) in outcomes {
                let fingerprint = fingerprints[key] ?? KeyState.unknownFingerprint
                switch outcome {
                case .intact(let record)
                where [record.fingerprint, KeyState.unknownFingerprint].contains(fingerprint):
                    records.append(record)
                case .intact: try tolerate("it has another fingerprint", key, from: peer)
                case .garbled(let reason): try tolerate(reason, key, from: peer)
                case .absent: absent.append(key)
                case .damaged(let remains):
                    damaged.append(
                        DamagedVersion(key: key, fingerprint: fingerprint, remains: remains))
                }
            }
            try await store(records)
            // These files have since expired or been deleted at the source, so delete them locally
            // too.
            try await delete(absent)
        }
        guard !damaged.isEmpty else { return }
        var others = sources
        others.remove(at: source)
        try await recover(damaged, from: others)
    }

    /// Handles a fetched record that is garbled or is not the expected version.
    ///
    /// If the source is not fenced, a client may have overwritten the file, so the record is
    /// skipped. If the source is fenced, this method throws.
    private func tolerate(
        _ problem: String, _ key: NeedleKey, from peer: ReplicaPeer
    ) throws(StepError) {
        guard peer.fence != nil else { return }
        throw StepError(
            .failed,
            "volume \(access.volume.id): needle \(String(key, radix: 16)) from \(peer.address) did "
                + "not arrive intact: \(problem)")
    }

    /// Looks for intact records of file versions that are damaged on their source.
    ///
    /// The local replica is checked first, then `others`. A version found nowhere is recorded as
    /// lost.
    private mutating func recover(
        _ versions: [DamagedVersion], from others: [ReplicaPeer]
    ) async throws(StepError) {
        // Skip the versions that the local replica already has. ``ReplicaDiff`` has ruled that out
        // wherever it knew the fingerprint; for the rest, the data checksum decides.
        let wanted = try await access.run { volume in
            try versions.filter { version in
                guard version.fingerprint == KeyState.unknownFingerprint,
                    let own = try volume.storedRecord(version.key).intact
                else { return true }
                return version.remains?.prove(checksum: own.checksum) != true
            }
        }
        let reconciler = reconciler
        let (lost, unconfirmed) = try await reconciler.fetch(wanted, from: others) {
            records throws(StepError) in
            try await store(records)
        }
        // A lost file is healed later by its fingerprint. Without one it matches no record, and a
        // peer that mirrors this replica would give up its intact file.
        for version in lost
        where version.fingerprint == KeyState.unknownFingerprint
            && unconfirmed.contains(version.key)
        {
            throw StepError(
                .failed,
                "volume \(access.volume.id): needle \(String(version.key, radix: 16)) is damaged, "
                    + "and a replica that may have it intact could not be read")
        }
        // Always back up the local record: an older version may be all that is left of the file.
        try await apply(
            lost.map { .lost($0.key, fingerprint: $0.fingerprint) }, saving: lost.map(\.key))
    }

    private mutating func store(_ records: [FetchedRecord]) async throws(StepError) {
        try await apply(
            records.map {
                .write($0.key, cookie: $0.cookie, content: $0.content, appendTime: $0.appendTime)
            },
            saving: savesDisplaced ? records.map(\.key) : [])
    }

    /// Deletes the given files, skipping any that are missing or expired.
    private mutating func delete(_ keys: [NeedleKey]) async throws(StepError) {
        guard !keys.isEmpty else { return }
        let live = try await access.run { volume in try keys.filter(volume.isUnexpired) }
        try await apply(live.map { .delete($0) }, saving: savesDisplaced ? live : [])
    }

    private mutating func apply(
        _ changes: [ReconciledChange], saving keys: [NeedleKey]
    ) async throws(StepError) {
        guard !changes.isEmpty else { return }
        if !keys.isEmpty {
            displaced += try await access.run { [saved] volume in
                UInt64(try saved.save(keys.filter(volume.isUnexpired)))
            }
        }
        reconciler.willChange(changes.map(\.key))
        let versions = changes.compactMap { winners[$0.key] }
        try await reconciler.write { [volume = access.volume] in
            // The copies of a reconciliation that fails take part in the next merge too.
            defer {
                for version in versions {
                    guard let copy = try? volume.keyState(version.key),
                        copy.fingerprint == version.fingerprint
                    else { continue }
                    volume.originalTimes.note(copy, from: version.appendTime)
                }
            }
            try volume.reconcile(changes)
        }
        files += UInt64(changes.count)
    }
}
