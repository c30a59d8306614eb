import Allocation
import Cluster
import Model

/// What one assign tries in turn if no volume is open, and none can be created.
///
/// Each step gives up something that the operator would prefer, but less than an upload is worth.
struct AssignFallbacks {
    private enum Step: CaseIterable {
        /// The files of a rule's disk type go to the disk type to which the rule would move them.
        case divert
        /// Closed volumes take files again.
        case reopen
        /// The other disk type has no room either, so closed volumes of the rule's take files again.
        case reopenUndiverted
        /// A volume is created on a disk that is nearly full.
        case useLastSpace
    }

    private var remaining = Step.allCases[...]

    /// Takes the next step that may help after `failed` got no volume; `false` if none is left.
    mutating func takeNext(
        for request: inout AssignRequest, after failed: LayoutKey, in topology: inout Topology
    ) -> Bool {
        let name = failed.collection
        let rule = topology.catalog.rules.rule(for: name)
        let usual = request.layout.key(under: rule)
        while let step = remaining.popFirst() {
            switch step {
            case .divert:
                guard request.layout.key(under: rule?.diverted) != failed,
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
            }
            return true
        }
        for layout in [usual, request.layout.key(under: rule?.diverted)] {
            topology.failedGrowths.note(layout, now: topology.now)
        }
        return false
    }
}

extension CollectionRule {
    /// The rule for uploads while its disk type has no room.
    var diverted: CollectionRule {
        var rule = self
        if diskType != nil, let moveTo { rule.diskType = moveTo }
        return rule
    }
}
