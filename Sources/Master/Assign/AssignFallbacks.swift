import Allocation
import Cluster
import Model
import ReplicaControl

/// The fallbacks that one assign tries in turn if no volume is open, and none can be created.
///
/// Each gives up something that the operator would prefer, because that is better than failing the
/// upload.
struct AssignFallbacks {
    private enum Step: CaseIterable {
        /// New files go to the disk type to which the rule would later move them.
        case divert
        /// Closed volumes take files again.
        case reopen
        /// The other disk type has no room either, so closed volumes on the rule's own disk type
        /// take files again.
        case reopenUndiverted
        /// A volume is created on a disk that is nearly full.
        case useLastSpace
        /// New files get one replica fewer until a server has returned.
        case reduce
    }

    private var remaining = Step.allCases[...]

    /// Takes the next step that may help after the layout `failed` got no volume.
    ///
    /// Returns `false` if no step is left, and then records the failure for the health report.
    mutating func takeNext(
        for request: inout AssignRequest, after failed: LayoutKey, in topology: inout Topology
    ) -> Bool {
        let name = failed.collection
        let rule = topology.catalog.rules.rule(for: name)
        let usual = topology.layout(for: request.layout)
        let diverted = request.layout.key(under: rule?.diverted, default: usual.replication)
        while let step = remaining.popFirst() {
            switch step {
            case .divert:
                guard diverted != failed,
                    topology.lacksRoom(for: failed, on: request.constraint),
                    topology.collections.divert(name)
                else { continue }
            case .reopen:
                guard topology.reopen(failed, on: request.constraint) else { continue }
            case .reopenUndiverted:
                guard usual != failed, topology.reopen(usual, on: request.constraint) else {
                    continue
                }
                topology.collections.endDiversion(of: name)
            case .useLastSpace:
                guard topology.servers.values.contains(where: { $0.isNearlyFull(failed.diskType) })
                else { continue }
                request.sparesFullDisks = false
            case .reduce: guard topology.beginReduction(of: failed) else { continue }
            }
            return true
        }
        for layout in [usual, diverted] {
            topology.failedGrowths.note(layout, now: topology.now)
        }
        return false
    }
}

extension Topology {
    /// Returns whether a layout's disk type is out of room, as opposed to its volumes or servers being late.
    fileprivate func lacksRoom(for layout: LayoutKey, on place: PlacementConstraint) -> Bool {
        let type = layout.diskType
        let all = servers.values.filter { $0.storage.maxVolumes[type] != nil && !$0.isLeaving }
        let roomy = all.filter { $0.roomyDisks(type).contains { $0.freeSlots > 0 } }
        let replication = layout.replication
        if replication.fit(roomy.compactMap(\.facts?.location)) == replication.copies,
            roomy.contains(where: { matches($0, place) })
        {
            return false
        }
        return roomy.count < all.count || PassingShortage(self, layout: layout).serverCause == nil
    }
}

extension CollectionRule {
    /// The rule that applies to uploads while its own disk type has no room.
    var diverted: CollectionRule {
        var rule = self
        if diskType != nil, let moveTo { rule.diskType = moveTo }
        return rule
    }
}
