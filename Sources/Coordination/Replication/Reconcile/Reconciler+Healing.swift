import Model
import Needles
import ReplicaControl
import Synchronization

/// Identifies the version of a file in a damaged record, so that an intact record can be found on
/// another replica.
struct DamagedVersion: Sendable {
    let key: NeedleKey
    let fingerprint: UInt64
    /// The surviving checksums and length, used if the file's hash (`fingerprint`) is unknown.
    let remains: RecordRemains?

    func matches(_ record: FetchedRecord) -> Bool {
        guard fingerprint == KeyState.unknownFingerprint else {
            return record.fingerprint == fingerprint
        }
        return remains?.prove(checksum: record.checksum) ?? false
    }
}

extension Reconciler {
    /// Replaces the records that are known to be damaged with intact records of the same file
    /// version from `peers`.
    ///
    /// With `readsAll`, every record is first verified to find damage. If there is damage, this
    /// replica computes its fingerprints to identify the versions; the peers need no stored
    /// fingerprints.
    ///
    /// - Returns: `files` is the number of files restored. `unresolved` is the number of files that
    ///   are still damaged but may be intact on a peer that did not respond.
    func heal(
        from peers: [ReplicaPeer], readsAll: Bool
    ) async throws(StepError) -> (files: UInt64, unresolved: UInt64) {
        let volume = access.volume
        var files = UInt64(0)
        var readsAll = readsAll
        while true {
            let found =
                readsAll ? try await access.run(isLong: true) { try $0.verifyRecords() } : nil
            let keys = Set(volume.damagedKeys + (found?.keys ?? [])).sorted()
            let (repaired, unconfirmedKeys) = try await heal(keys, from: peers)
            files += repaired
            guard volume.hasUnlistedDamage else {
                return (files, UInt64(unconfirmedKeys.intersection(volume.damagedKeys).count))
            }
            // A scan finds the files that the damage list has left out. It is not repeated for a
            // list that is full of files that no peer has, or it would run for ever.
            let hasRoom = !readsAll && volume.damagedFileCount < Volume.listedDamagedFiles
            guard repaired > 0 || hasRoom else {
                let untried = peers.isEmpty ? 0 : found.map { $0.count - $0.keys.count } ?? 0
                return (files, UInt64(unconfirmedKeys.count + untried))
            }
            readsAll = true
        }
    }

    /// Tries each of these files once, in batches that a peer accepts.
    private func heal(
        _ keys: [NeedleKey], from peers: [ReplicaPeer]
    ) async throws(StepError) -> (repaired: UInt64, unconfirmedKeys: Set<NeedleKey>) {
        guard !keys.isEmpty, !peers.isEmpty else { return (0, []) }
        try await access.prepareFingerprints()
        var repaired = UInt64(0)
        var unconfirmedKeys = Set<NeedleKey>()
        for part in keys.batches(of: PeerRead.keyLimit) {
            let batch = try await heal(batch: Array(part), from: peers)
            repaired += batch.repaired
            unconfirmedKeys.formUnion(batch.unconfirmedKeys)
        }
        return (repaired, unconfirmedKeys)
    }

    private func heal(
        batch keys: [NeedleKey], from peers: [ReplicaPeer]
    ) async throws(StepError) -> (repaired: UInt64, unconfirmedKeys: Set<NeedleKey>) {
        let volume = access.volume
        let repaired = Counter()
        let (states, versions) = try await access.run {
            try Reconciler.versions(of: keys, in: $0)
        }
        let result = try await fetch(versions, from: peers) { records throws(StepError) in
            try await write {
                let copies = records.compactMap { record in
                    let change = ReconciledChange.write(
                        record.key, cookie: record.cookie, content: record.content,
                        appendTime: record.appendTime)
                    return states[record.key].map { (change: change, ifState: $0) }
                }
                repaired.value.add(UInt64(try volume.replaceDamaged(copies)), ordering: .relaxed)
            }
        }
        return (repaired.value.load(ordering: .relaxed), result.unconfirmedKeys)
    }

    private static func versions(
        of keys: [NeedleKey], in volume: Volume
    ) throws(NeedleError) -> ([NeedleKey: KeyState], [DamagedVersion]) {
        var states: [NeedleKey: KeyState] = [:]
        var versions: [DamagedVersion] = []
        for key in keys {
            guard let state = try volume.keyState(key), !state.isDeleted else { continue }
            var remains: RecordRemains?
            if state.fingerprint == KeyState.unknownFingerprint,
                case .damaged(let found) = try volume.storedRecord(key)
            {
                remains = found
            }
            states[key] = state
            versions.append(
                DamagedVersion(key: key, fingerprint: state.fingerprint, remains: remains))
        }
        return (states, versions)
    }

    /// Asks each peer in turn for intact records of these versions, and passes them to `store`.
    ///
    /// A peer that fails is skipped.
    ///
    /// - Returns: The versions that were not found, and the keys for which some peer did not
    ///   respond.
    func fetch(
        _ versions: [DamagedVersion], from peers: [ReplicaPeer],
        store: ([FetchedRecord]) async throws(StepError) -> Void
    ) async throws(StepError) -> (missing: [DamagedVersion], unconfirmedKeys: Set<NeedleKey>) {
        var missing = Dictionary(uniqueKeysWithValues: versions.map { ($0.key, $0) })
        var unconfirmedKeys = Set<NeedleKey>()
        for peer in peers {
            var open = Set(missing.keys)
            var fetcher = RecordFetcher(open.sorted(), from: peer, access)
            while let outcomes = await fetcher.nextReadable() {
                var found: [FetchedRecord] = []
                for (key, outcome) in outcomes {
                    if case .garbled = outcome { continue }
                    open.remove(key)
                    guard case .intact(let record) = outcome, missing[key]?.matches(record) == true
                    else { continue }
                    missing[key] = nil
                    found.append(record)
                }
                if !found.isEmpty { try await store(found) }
            }
            try access.checkCancellation()
            unconfirmedKeys.formUnion(open)
        }
        return (versions.filter { missing[$0.key] != nil }, unconfirmedKeys)
    }
}

/// An atomic counter that `Sendable` closures can share.
private final class Counter: Sendable {
    let value = Atomic<UInt64>(0)
}
