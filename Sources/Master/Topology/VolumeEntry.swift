import Allocation
import Cluster
package import Model
import ReplicaControl

/// The state of a volume for clients and tools, precomputed so that requests need not evaluate its
/// replicas.
package struct VolumeEntry {
    let id: VolumeID
    /// Whether the volume has more replicas than it needs, and their content may differ.
    var isDisputed = false
    /// Whether the volume had no health issue when this entry was computed.
    var isHealthy = false
    /// The index of the volume's ``Layout``, the group of volumes with the same settings.
    package internal(set) var layout: Int
    /// The live bytes of the largest member, which count towards the collection's quota.
    package internal(set) var liveBytes: UInt64 = 0
    /// What the members have reported in this term, so that no new replica makes the volume younger.
    var history = ReplicaHistory()
    /// The servers whose replica is an unfinished copy or a former member.
    ///
    /// Listings for admin tools omit these replicas.
    var hidden: [ServerKey] = []
    /// The servers that a lookup returns, in order.
    package internal(set) var lookup = ServerList()
    /// Why the volume is not writable; `nil` if it is.
    package internal(set) var reason: UnwritableReason?
}

/// Whose files a volume has taken that was created with one copy on request.
enum SingleCopyUse {
    /// All its uploads have asked for one copy.
    case requested
    /// It has also taken an upload that relies on the default replication.
    case shared
}

extension CatalogChange {
    /// The volume whose row the change writes or drops.
    var volume: VolumeID? {
        switch self {
        case .put(let row): row.id
        case .drop(let id, _): id
        case .putDirectory, .dropDirectory, .replaceRule, .replaceSite, .replaceChoice: nil
        }
    }
}

extension Topology {
    /// Updates the volumes that are affected by changes which ``catalog`` already has.
    mutating func noteCommitted(_ changes: [CatalogChange]) {
        update(changes.compactMap(\.volume))
        for case .put(let row) in changes {
            // A names volume can show an earlier one to be abandoned, which stops the bucket meanwhile.
            guard let bucket = CollectionKind(row.collection).bucketOfNames else { continue }
            for id in catalog.buckets[bucket].names.sorted() where id < row.id { dirty.append(id) }
        }
        for case .replaceRule(let old, let new) in changes { noteChange(from: old, to: new) }
        for case .replaceChoice(_, let new) in changes where new.coversExisting {
            dirty += layouts.filter { $0.key.replication.copies == 1 }.flatMap(\.volumes).sorted()
        }
    }

    /// Notes that a volume was assigned a file which relies on the default replication.
    mutating func noteDefaultUpload(to id: VolumeID) {
        guard singleCopyVolumes[id] == .requested else { return }
        singleCopyVolumes[id] = .shared
        dirty.append(id)
    }

    /// Recomputes the entries of volumes, and queues the volumes for a check by the scheduler.
    mutating func update(_ ids: [VolumeID]) {
        for id in ids {
            let set = refresh(id)
            if !isAwaitingSweep || set?.isUndisturbed != true { dirty.append(id) }
        }
    }

    /// Recomputes a volume's entry from its replicas, and queues location changes for subscribers.
    @discardableResult
    mutating func refresh(_ id: VolumeID) -> ReplicaSet? {
        guard replicaServers[id] != nil || volumes[id] != nil else { return nil }
        let set = ReplicaSet(id, in: self)
        if let set { settleNewReplicas(of: set) } else { removalRevisions[id] = nil }
        updateEntry(of: id, set)
        return set
    }

    private mutating func updateEntry(of id: VolumeID, _ set: ReplicaSet?) {
        let old = volumes[id]
        if let old {
            collections.count(old.liveBytes, in: layouts[old.layout].key.collection, isAdded: false)
        }
        guard let set, set.isLive,
            let first = set.members.first ?? set.replicas.first?.observed
        else {
            guard let old else { return }
            let isAway = set.map { $0.isLive && $0.missing.contains { $0.server == nil } } ?? false
            if !isAway { layouts[old.layout].lowerGrowthTarget() }
            layouts.remove(id, from: old.layout)
            volumes[id] = nil
            encodedVolumes[id] = nil
            singleCopyVolumes[id] = nil
            return announce(id, from: old.lookup, to: ServerList())
        }
        if set.row.keepsOneCopy != (singleCopyVolumes[id] != nil) {
            singleCopyVolumes[id] = set.row.keepsOneCopy ? .requested : nil
        }
        var key = LayoutKey(first.info)
        key.replication = set.row.layoutReplication
        encodedVolumes[id] = set.base.map {
            EncodedVolume(
                ratio: $0.encoding.ratio, baseSize: $0.encoding.baseSize, members: set.wanted,
                protection: set.protection,
                hasGivenUpHost: set.hasGivenUpHost)
        }
        var entry = old ?? VolumeEntry(id: id, layout: layouts.add(id, to: key))
        if layouts[entry.layout].key != key {
            layouts.remove(id, from: entry.layout)
            entry.layout = layouts.add(id, to: key)
        }
        var lookup = ServerList(set.lookup.map(\.server.key))
        // An unlisted replica may be stale, so a new leader omits it from lookups while it is still
        // waiting for a member's server to reconnect.
        if isWarmingUp, set.members.isEmpty, !lookup.isEmpty, set.hasUnreportedMember {
            withheld.insert(id)
            lookup = ServerList()
        }
        announce(id, from: entry.lookup, to: lookup)
        entry.lookup = lookup
        entry.reason = reason(set)
        let hasOthers = set.replicas.count > set.members.count
        entry.hidden = hasOthers ? set.leftovers.map(\.server.key) : []
        entry.isDisputed = set.isDisputed
        entry.isHealthy = VolumeHealth.hasNoIssue(set, in: self)
        entry.liveBytes = set.members.reduce(first.info.liveBytes) { max($0, $1.info.liveBytes) }
        collections.count(entry.liveBytes, in: key.collection, isAdded: true)
        entry.history = history(of: set, known: entry.history)
        updateIntake(of: &entry, set)
        volumes[id] = entry
    }

    /// Adds a volume to the writable ones of its layout, or takes it out.
    private mutating func updateIntake(of entry: inout VolumeEntry, _ set: ReplicaSet) {
        guard entry.reason == nil else {
            layouts[entry.layout].closed.set(set.id, to: nil)
            return layouts[entry.layout].removeWritable(set.id)
        }
        let intake = Intake(set, in: self, history: entry.history, now: now)
        let rank = intake.closure.map {
            ClosedVolumes.Rank(
                $0, size: intake.size, lastWrite: set.members[0].info.modifiedAtSecond)
        }
        layouts[entry.layout].closed.set(set.id, to: rank)
        guard rank == nil || layouts[entry.layout].closed.reopened.contains(set.id) else {
            entry.reason = UnwritableReason(intake)
            return layouts[entry.layout].removeWritable(set.id)
        }
        let slot = slot(set, intake)
        layouts[entry.layout].setWritable(slot)
    }

    /// Clears `isNew` on replicas that have become members.
    ///
    /// Otherwise a replica that a job later removes would look new, and be admitted again.
    private mutating func settleNewReplicas(of set: ReplicaSet) {
        // The scheduler may be committing the removal of a member, which must stay new if it
        // returns meanwhile.
        if set.replicas.contains(where: { $0.role == .member && $0.absence == .removed }) {
            removalRevisions[set.id] = set.row.revision
        }
        if removalRevisions[set.id] == set.row.revision, !set.members.isEmpty { return }
        removalRevisions[set.id] = nil
        for member in set.members
        where member.isNew && catalog[set.id]?[member.directory] == .member {
            withServer(member.server.key) { $0.withReplica(of: set.id) { $0.isNew = false } }
        }
    }

    private mutating func announce(_ id: VolumeID, from old: ServerList, to new: ServerList) {
        for key in new where !old.contains(key) {
            if let location = location(of: key) { changes.added([id], at: location) }
        }
        for key in old where !new.contains(key) {
            if let location = location(of: key) { changes.removed([id], at: location) }
        }
    }

    /// Builds the layout's entry for a writable volume.
    private func slot(_ set: ReplicaSet, _ intake: Intake) -> WritableSlot {
        let files = set.members.reduce(0) { max($0, $1.info.fileCount) }
        return WritableSlot(
            volume: set.id, isCrowded: intake.isNearlyFull || intake.closure != nil,
            remaining: Int64(clamping: intake.sizeLimit) - Int64(clamping: intake.size),
            averageFile: files > 0 ? Int64(clamping: intake.size / files) : 0,
            servers: ServerList(set.linked.map { $0.server.key }),
            closesAt: intake.closesAt ?? .max, demand: intake.demand)
    }
}

extension VolumeRow {
    /// The replication setting under which the volume is grouped into a ``Layout``.
    ///
    /// An encoded volume stays in the layout of its uploads. Its raised setting would create a
    /// layout that no client asked for, and that never has a writable volume.
    package var layoutReplication: ReplicaPlacement { encodings.plainReplication ?? replication }
}

extension ReplicaSet {
    /// Whether a tool that deletes surplus replicas might delete one with files that the others lack.
    fileprivate var isDisputed: Bool {
        guard replicas.count > wanted else { return false }
        let unlisted = unlisted
        guard members.count + unlisted.count > wanted else { return false }
        guard unlisted.isEmpty, !row.hasDiverged, let first = members.first?.info else {
            return true
        }
        return row.mode != .epochs
            && !members.allSatisfy {
                ($0.info.size, $0.info.comparableFiles, $0.info.modifiedAtSecond)
                    == (first.size, first.comparableFiles, first.modifiedAtSecond)
            }
    }
}

extension VolumeEntry {
    /// A short label for the volume's state.
    package var state: String {
        switch reason {
        case nil: "writable"
        case .full: "full"
        case .aged, .lowOnSpace: "closed"
        case .missingReplicas: "under-replicated"
        case .readOnly: "read-only"
        case .staleReplicas: "only stale replicas"
        case .extraReplicas: "over-replicated"
        case .twiceOnServer: "duplicate on a server"
        case .replicasDiffer: "replicas differ"
        case .onTwoDiskTypes: "partly moved"
        case .idNotAccepted: "id too high"
        case .retiring: "pending deletion"
        case .some(let reason): reason.description
        }
    }
}
