import RPC
import ReplicaControl
import Replication
import WireMessages

extension VolumeRPCService {
    /// Answers another replica that compares its files with those here, or copies them.
    func readReplica(
        request: VolumeServerPb_ReadReplicaRequest, context: ServerContext
    ) async throws -> VolumeServerPb_ReadReplicaResponse {
        do throws(StepError) {
            return .init(try await service.replicas.read(request.peerRead()))
        } catch {
            return .init(error)
        }
    }
}
