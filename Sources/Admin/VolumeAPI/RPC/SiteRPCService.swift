import PeerCalls
import RPC
import ReplicaControl
import Replication
import Volume
import WireMessages

/// Serves the gRPC calls that only a mirror makes to a volume server.
///
/// A ``StepError`` is sent as a field of the response, so that the mirror learns its kind.
struct SiteRPCService {
    let server: VolumeRPCService

    func register(in routes: inout RPCRoutes) {
        let sites = server.service.sites
        routes.unary(VolumeServerPb_SiteReplicas.listChanges) { request, _ in
            try await server.run { _ in
                .init(sites.changes(after: request.hasCursor ? request.cursor.decoded : nil))
            }
        }
        routes.unary(VolumeServerPb_SiteReplicas.copyFiles) { request, _ in
            do throws(StepError) {
                return .init(try await sites.intake.take(request.decoded()))
            } catch {
                return .init(error)
            }
        }
        routes.unary(VolumeServerPb_SiteReplicas.backdate) { request, _ in
            do throws(StepError) {
                try await sites.intake.take(request.decoded)
                return .init()
            } catch {
                return .init(error)
            }
        }
    }
}
