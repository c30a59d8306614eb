import Allocation
import Cluster
import Model
import PeerCalls
import RPC
import ReplicaControl
import WireMessages

/// Serves the calls of a mirror, its commands and a restore, which followers forward to the leader.
struct SiteRPC {
    let master: MasterRPC

    private var core: MasterCore { master.core }

    func register(in routes: inout RPCRoutes) {
        routes.unary(MasterPb_Sites.describeSite) { request, _ in
            // The first listing of a large catalog takes too long to run on an event loop.
            try await withTaskExecutorPreference(globalConcurrentExecutor) {
                try await describe(request)
            }
        }
        routes.unary(MasterPb_Sites.changeSite) { request, _ in
            try await withTaskExecutorPreference(globalConcurrentExecutor) {
                try await change(request)
            }
        }
        routes.unary(MasterPb_Arrivals.forecastRoom) { request, _ in
            try await receive(MasterPb_Arrivals.forecastRoom, request) {
                .init(try $0.forecast(request.volumes.map(\.decoded)))
            }
        }
        routes.unary(MasterPb_Arrivals.admitVolumes) { request, _ in
            try await receive(MasterPb_Arrivals.admitVolumes, request) {
                .init(try $0.admit(request.decoded))
            }
        }
    }

    /// Answers a call with the leader's ``Reception``, or forwards it on a follower.
    private func receive<Request, Response>(
        _ method: UnaryMethod<Request, Response>, _ request: Request,
        _ answer: @Sendable (Reception) throws -> Response
    ) async throws -> Response {
        if let response = try await forwarded(method, request) { return response }
        let reception = try await LeaderSite(core: core).reception()
        do {
            return try await withTaskExecutorPreference(globalConcurrentExecutor) {
                () async throws in try answer(reception)
            }
        } catch {
            throw RPCError(code: .unavailable, message: "\(error)")
        }
    }

    /// Forwards a call to the leader, or returns `nil` if this master has to answer it.
    private func forwarded<Request, Response>(
        _ method: UnaryMethod<Request, Response>, _ request: Request
    ) async throws -> Response? {
        guard !core.isLeading, let channels = master.peers.channels else { return nil }
        return try await master.forwardToLeader {
            try await RemoteCalls.pass(method, request, to: $0, channels)
        }
    }

    private func describe(_ request: MasterPb_DescribeSiteRequest) async throws
        -> MasterPb_DescribeSiteResponse
    {
        if let response = try await forwarded(MasterPb_Sites.describeSite, request) {
            return response
        }
        let keeper = try await LeaderSite(core: core).keeper()
        // A report can end or begin a doubt, which the heartbeat streams pass on.
        let before = core.siteOrder
        defer { if core.siteOrder != before { core.masters.raftStatusChanged.notifyAll() } }
        do throws(StepError) {
            let overview = try await keeper.describe(
                after: request.hasCursor ? request.cursor.decoded : nil, taking: request.report)
            return .init(overview)
        } catch {
            throw RPCError(code: .unavailable, message: error.description)
        }
    }

    private func change(_ request: MasterPb_ChangeSiteRequest) async throws
        -> MasterPb_ChangeSiteResponse
    {
        if let response = try await forwarded(MasterPb_Sites.changeSite, request) {
            return response
        }
        let keeper = try await LeaderSite(core: core).keeper()
        // The heartbeat streams wait for this notification to pass a new role on.
        defer { core.masters.raftStatusChanged.notifyAll() }
        do throws(StepError) {
            try await keeper.perform(request.decoded())
            return .init()
        } catch {
            return .init(error)
        }
    }
}
