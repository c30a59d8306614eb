import PeerCalls
import RPC
import ReplicaControl
import Replication
import Volume
import WireMessages

extension VolumeRPCService {
    /// Serves another replica's request to compare or copy files.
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
