import AdminDocuments
import Allocation
import Cluster
import Master
import Model
import ReplicaControl
import Synchronization

/// The leader's routes for `weed backup` and `weed restore`.
struct RestoreRoutes {
    /// The largest accepted `maxVolumeId`, which leaves ids free for new volumes.
    private static let restoredVolumeLimit = VolumeID.max - MasterState.volumeIDJump

    let core: MasterCore

    /// Serves `/vol/ids`: the largest volume id and file key that may have been issued.
    ///
    /// With `isWriting` (a POST or PUT), both are first raised to at least the values in the
    /// request.
    func ids(_ parameters: Parameters, isWriting: Bool) async throws(Refusal) -> Reply {
        if isWriting {
            let volume = try parameters.number("maxVolumeId", as: VolumeID.self) ?? 0
            let key = try parameters.number("maxFileKey", as: NeedleKey.self) ?? 0
            guard volume <= Self.restoredVolumeLimit, key < MasterState.reportedKeyLimit
            else {
                throw Refusal(
                    400,
                    "maxVolumeId must be at most \(Self.restoredVolumeLimit), and maxFileKey "
                        + "below \(MasterState.reportedKeyLimit)")
            }
            _ = try core.requireWarmLeader()
            do throws(ProposalError) {
                try await core.raiseVolumeID(to: volume)
                try await core.raiseKeys(through: key)
            } catch {
                throw Refusal(503, "\(error)")
            }
        }
        _ = try core.requireLeader()
        let state = core.replicatedState
        return .json(pretty: parameters.isPretty) {
            $0.object {
                $0.field("maxVolumeId", state.maxVolumeID)
                $0.field("maxFileKey", state.keyCeiling - 1)
            }
        }
    }

    /// `/vol/placement`: the servers on which a new volume with these settings would be created.
    func placement(_ parameters: Parameters) throws(Refusal) -> Reply {
        _ = try core.requireWarmLeader()
        var plan: GrowthPlan
        do {
            plan = GrowthPlan(
                layout: core.layout(for: try parameters.layout()), volumes: 1)
        } catch {
            throw Refusal(400, error.description)
        }
        plan.constraint = parameters.constraint
        plan.bytes = try parameters.number("size", as: UInt64.self) ?? 0
        plan.excluded = Set(parameters["exclude"].split(separator: ",").map(String.init))
        let nodes = try core.previewPlacement(plan)
        return .document(PlacementPlan(nodes: nodes), pretty: parameters.isPretty)
    }
}
