import Log
import Model
import Needles
import RPC
import ReplicaControl
import Replication
import Volume
import WireMessages

extension VolumeRPCService {
    /// Throws if the server is in maintenance mode.
    func checkMaintenance() throws(RPCError) {
        guard service.serverState.value.maintenance else { return }
        throw RPCError(
            code: .unknown, message: "volume server \(service.url) is in maintenance mode")
    }

    /// Returns the maintenance flag, and the version number that the next `SetState` must pass.
    func getState(
        request: VolumeServerPb_GetStateRequest, context: ServerContext
    ) async throws -> VolumeServerPb_GetStateResponse {
        .with { $0.state = service.serverState.value }
    }

    /// Durably enters or leaves maintenance mode; a request without a state changes nothing.
    func setState(
        request: VolumeServerPb_SetStateRequest, context: ServerContext
    ) async throws -> VolumeServerPb_SetStateResponse {
        let state = service.serverState
        if request.hasState {
            try await run { _ in try state.change(to: request.state) }
            service.reportSoon()
        }
        return .with { $0.state = state.value }
    }

    /// Leaves the cluster until the next restart, but keeps serving clients.
    func volumeServerLeave(
        request: VolumeServerPb_VolumeServerLeaveRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeServerLeaveResponse {
        service.drain()
        await service.master?.disconnected(service.store.serverID)
        service.logger.notice("left the cluster on request; still serving, rejoins after a restart")
        return .init()
    }

    /// Opens a volume from its local files.
    func volumeMount(
        request: VolumeServerPb_VolumeMountRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeMountResponse {
        let id = request.volumeID
        try await run { store in
            do {
                try store.mount(id)
            } catch NeedleError.noVolume {
                throw VolumeRPCService.notOnDisk(id)
            }
        }
        return .init()
    }

    /// Closes a volume until it is mounted again or the server restarts.
    func volumeUnmount(
        request: VolumeServerPb_VolumeUnmountRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeUnmountResponse {
        try await run(on: admin(request.volumeID)) { store in try store.unmount(request.volumeID) }
        return .init()
    }

    private static func notOnDisk(_ id: VolumeID) -> RPCError {
        RPCError(code: .unknown, message: "volume \(id) not found on disk")
    }

    /// Changes a volume's replication setting; failures are reported in the response's `error`
    /// field.
    func volumeConfigure(
        request: VolumeServerPb_VolumeConfigureRequest, context: ServerContext
    ) async throws -> VolumeServerPb_VolumeConfigureResponse {
        try checkMaintenance()
        let id = request.volumeID
        let head = "volume configure \(id) replication \"\(request.replication)\": "
        do {
            let text = request.replication
            try await configure(id, as: text.isEmpty ? nil : ReplicaPlacement(parsing: text))
            // Drop the volume's cached locations, because they may include a replica that was just
            // deleted.
            service.locationCache.forget(id)
        } catch let error as RPCError {
            var text = head + error.message
            // Keep SeaweedFS's wording for callers that match on it.
            if error == VolumeRPCService.notOnDisk(id) {
                text += ". Also failed to restore mount: \(error.message)"
            }
            return .with { $0.error = text }
        } catch {
            return .with { $0.error = "\(head)\(error)" }
        }
        return .init()
    }

    private func configure(_ id: VolumeID, as asked: ReplicaPlacement?) async throws {
        guard let volume = service.store.volume(id) else { throw VolumeRPCService.notOnDisk(id) }
        let isInCompatibility = service.replicas.role(of: volume) == .compatibility
        let setting = asked ?? volume.originalReplication
        let committed = try await commit(setting, of: id)
        guard committed != nil || volume.base == nil else {
            throw RPCError(
                code: .failedPrecondition,
                message: "it is erasure-coded: use `weed volume replication`")
        }
        let replication = committed == setting ? asked : committed ?? asked
        try await run(on: admin(id)) { [replicas = service.replicas] store in
            guard let volume = store.volume(id) else { throw VolumeRPCService.notOnDisk(id) }
            try replicas.prepare(volume, for: replication)
            try volume.configure(replication)
            // In compatibility mode, the leader follows what the replicas report.
            if committed == nil || isInCompatibility { replicas.configured(volume) }
        }
    }
}
