import Allocation
import Cluster
import Model
import Synchronization
import ReplicaControl

/// The leader's routes for `weed backup` and `weed restore`.
extension MasterCore {
    /// The largest accepted `maxVolumeId`, which leaves ids free for new volumes.
    private static let restoredVolumeLimit = VolumeID.max - MasterState.volumeIDJump

    /// Serves `/vol/ids`: the largest volume id and file key that may have been issued.
    ///
    /// With `isWriting` (a POST or PUT), both are first raised to at least the values in the
    /// request.
    func ids(_ parameters: Parameters, isWriting: Bool) async throws(Refusal) -> Reply {
        if isWriting {
            let volume = try parameters.number("maxVolumeId", as: VolumeID.self) ?? 0
            let key = try parameters.number("maxFileKey", as: NeedleKey.self) ?? 0
            guard volume <= MasterCore.restoredVolumeLimit, key < MasterState.reportedKeyLimit
            else {
                throw Refusal(
                    400,
                    "maxVolumeId must be at most \(MasterCore.restoredVolumeLimit), and maxFileKey "
                        + "below \(MasterState.reportedKeyLimit)")
            }
            _ = try requireWarmLeader()
            do throws(ProposalError) {
                try await raiseVolumeID(to: volume)
                try await raiseKeys(through: key)
            } catch {
                throw Refusal(503, "\(error)")
            }
        }
        _ = try requireLeader()
        let state = consensus.state
        return .json(pretty: parameters.isPretty) {
            $0.object {
                $0.field("maxVolumeId", state.maxVolumeID)
                $0.field("maxFileKey", state.keyCeiling - 1)
            }
        }
    }

    private func raiseVolumeID(to id: VolumeID) async throws(ProposalError) {
        var known = consensus.state.maxVolumeID
        while known < id {
            known += min(id - known, MasterState.volumeIDJump)
            let result = try await consensus.propose(.raiseMaxVolumeID(known))
            if case .maxVolumeID(let max) = result { change { $0.topology.accept(max) } }
        }
    }

    /// `/vol/placement`: the servers on which a new volume with these settings would be created.
    func placement(_ parameters: Parameters) throws(Refusal) -> Reply {
        _ = try requireWarmLeader()
        var plan: GrowthPlan
        do {
            plan = GrowthPlan(layout: layout(for: try parameters.layout(configuration)), volumes: 1)
        } catch {
            throw Refusal(400, error.description)
        }
        plan.constraint = parameters.constraint
        plan.bytes = try parameters.number("size", as: UInt64.self) ?? 0
        plan.excluded = Set(parameters["exclude"].split(separator: ",").map(String.init))
        let (nodes, refusal) = shared.withLock { shared -> ([String], String?) in
            let (volumes, refusal) = shared.place(plan, count: 1, now: .now)
            let keys = volumes.first?.servers ?? []
            for key in keys { shared.topology.withServer(key) { $0.release(plan.layout.diskType) } }
            return (
                keys.compactMap { shared.topology.server($0)?.address.long },
                refusal.map { "\($0)" }
            )
        }
        if let refusal { throw Refusal(406, refusal) }
        return .json(pretty: parameters.isPretty) {
            $0.object { $0.array("nodes") { json in for node in nodes { json.value(node) } } }
        }
    }
}
