import Allocation
import Cluster
import Model
import ReplicaControl

/// Opens and closes volumes for assigns, as their ``Intake`` decides.
extension Topology {
    /// Returns the history of a volume: `known`, which this term has seen, and that of its members.
    ///
    /// The time is on the leader's clock. A server that reports no first file gives its latest.
    func history(of set: ReplicaSet, known: ReplicaHistory) -> ReplicaHistory {
        guard set.members.isEmpty || set.members.contains(where: { $0.info.fileCount > 0 }) else {
            return ReplicaHistory()
        }
        var history = known
        for member in set.members where member.info.fileCount > 0 {
            let own = member.status?.history ?? ReplicaHistory()
            let stated =
                own.firstWrite > 0 ? Int64(clamping: own.firstWrite) : member.info.modifiedAtSecond
            let lead = servers.index(forKey: member.server.key).map {
                servers.values[$0].condition.clock.lead
            }
            let (shifted, overflow) = stated.subtractingReportingOverflow(lead ?? 0)
            let first = stated > 0 && !overflow ? min(now, UInt64(max(1, shifted))) : now
            history.firstWrite = history.firstWrite > 0 ? min(history.firstWrite, first) : first
            history.formerSize = max(history.formerSize, own.formerSize, member.info.size)
        }
        return history
    }

    /// Returns whether the volumes of a layout close by their age.
    func isAging(_ key: LayoutKey) -> Bool { window(of: key) != nil }

    /// Returns the seconds for which a layout's volumes take files, if they close by their age.
    func window(of key: LayoutKey) -> UInt64? {
        let rule = catalog.rules.rule(for: key.collection)
        return Intake.window(ttl: key.ttl, diskType: key.diskType, under: rule)
    }

    /// Returns the number of writable volumes that a layout's rule asks for.
    func fixedVolumeCount(of key: LayoutKey) -> Int? {
        catalog.rules.rule(for: key.collection)?.writableVolumes
    }

    /// Sets the Unix second, and closes the volumes whose time has come.
    mutating func advance(to now: UInt64) {
        self.now = now
        var due: [VolumeID] = []
        for index in layouts.indices where layouts[index].nextClosing <= now {
            due += layouts[index].takeDue(at: now)
        }
        updateSoon(due)
    }

    /// Applies a changed rule to the volumes that it may open or close.
    mutating func noteChange(from old: CollectionRule, to new: CollectionRule) {
        // A new or removed rule also changes which pattern applies.
        guard old.hasLifeCycle || new.hasLifeCycle || old.isEmpty || new.isEmpty else { return }
        updateSoon(layouts.filter { new.matches($0.key.collection) }.flatMap(\.volumes))
    }

    /// Has closed volumes of a layout take files again; returns whether the layout then has any.
    mutating func reopen(_ key: LayoutKey, on place: PlacementConstraint) -> Bool {
        guard let index = layouts.find(key) else { return false }
        var closed = layouts[index].closed
        let count = isAging(key) ? 1 : GrowthRule.volumes(copies: key.replication.copies)
        let ids = closed.reopen(count: fixedVolumeCount(of: key) ?? count) { id in
            place.isAnywhere || volumes[id]?.lookup.contains { matches($0, place) } == true
        }
        layouts[index].closed = closed
        for id in ids { refresh(id) }
        if closed.hasReopenedWithRoom { failedGrowths.note(key, now: now) }
        return !ids.isEmpty
    }

    /// The servers with space but no slot, on the disk types for which no volume could be created.
    package var serversLackingSlots: [(server: ServerNode, diskType: String)] {
        Set(failedGrowths.subjects(now: now).map(\.diskType)).sorted().flatMap { type in
            sortedServers.filter { $0.lacksSlots(type) }.map { ($0, type) }
        }
    }

    /// The servers whose space cannot be used, because no other has room for a further replica.
    package var serversLackingPartners: [(server: ServerNode, diskType: String)] {
        var copies: [String: Int] = [:]
        for layout in failedGrowths.subjects(now: now) {
            copies[layout.diskType] = max(copies[layout.diskType] ?? 0, layout.replication.copies)
        }
        return copies.sorted(by: <).flatMap { type, copies -> [(ServerNode, String)] in
            let all = sortedServers.filter { $0.storage.maxVolumes[type] != nil }
            let roomy = all.filter { !$0.roomyDisks(type).isEmpty }
            // If every server has a replica of every volume, no move can help.
            return roomy.count < copies && all.count > copies ? roomy.map { ($0, type) } : []
        }
    }

    /// Withdraws the measures of ``AssignFallbacks``, so that assigns try the usual way again.
    mutating func endFallbacks() {
        collections.endDiversions(now: now)
        endReductions()
        for index in layouts.indices where !layouts[index].closed.reopened.isEmpty {
            let hasSuccessor = layouts[index].roomy > 0
            for id in layouts[index].closed.endReopening(hasSuccessor: hasSuccessor) { refresh(id) }
            guard layouts[index].closed.hasReopenedWithRoom else { continue }
            failedGrowths.note(layouts[index].key, now: now)
        }
    }
}
