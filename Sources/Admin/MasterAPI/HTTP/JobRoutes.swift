import AdminDocuments
import Cluster
import HTTPServer
import Log
import Master
import Model
import ReplicaControl
import Synchronization

/// The routes by which an operator starts and follows maintenance.
struct JobRoutes {
    let core: MasterCore

    /// Serves the routes that submit, stop and list jobs, and those of rules.
    func operate(_ route: Route, _ parameters: Parameters, _ method: HTTPMethod) async -> Reply {
        let isReading = method == .get || method == .head
        let isWriting = method == .post || method == .put
        switch route {
        case .volumeAccept: break
        case .moves, .drains, .jobs, .placement, .plan, .rules:
            guard isReading else { return .methodNotAllowed("GET, HEAD") }
        case .balance, .ids, .replication:
            guard isReading || isWriting else { return .methodNotAllowed("GET, HEAD, POST") }
        default:
            guard isWriting else { return .methodNotAllowed("POST") }
        }
        do throws(Refusal) {
            return try await operate(route, parameters, isWriting: isWriting)
        } catch {
            return error.reply(pretty: parameters.isPretty)
        }
    }

    private func operate(
        _ route: Route, _ parameters: Parameters, isWriting: Bool
    ) async throws(Refusal) -> Reply {
        let pretty = parameters.isPretty
        let path = parameters["directory"]
        let moves = MoveRoutes(core: core)
        let restores = RestoreRoutes(core: core)
        switch route {
        case .job where try parameters.flag("dryRun"):
            let kinds = OperatorRequest.Kind.allCases.filter(\.allowsDryRun)
            guard kinds.map(\.rawValue).contains(parameters["kind"]) else {
                throw Refusal(
                    400, "dryRun needs the kind \(OperatorRequest.Kind.alternatives(kinds))")
            }
            return try plan(parameters)
        case .plan: return try plan(parameters)
        case .job:
            let job = ListedJob(try submitJob(parameters))
            return .document(ListedJob.One(job: job), 202, pretty: pretty)
        case .jobStop:
            return .document(ListedJob.One(job: ListedJob(try stopJob(parameters))), pretty: pretty)
        case .jobs:
            let listed = try jobs(parameters).map { ListedJob($0) }
            return .document(ListedJob.All(jobs: listed), pretty: pretty)
        case .ids: return try await restores.ids(parameters, isWriting: isWriting)
        case .backup: return try await BackupRoutes(core: core).report(parameters)
        case .forgetBackup: return try await BackupRoutes(core: core).forget(parameters)
        case .rules:
            let reports = try RuleRoutes(core: core).list(parameters)
            return .json(pretty: pretty) { json in
                json.object {
                    $0.array("rules") { for report in reports { $0.object(report.write) } }
                }
            }
        case .rule:
            let report = try await RuleRoutes(core: core).change(parameters)
            return .json(pretty: pretty) { $0.object { $0.object("rule", report.write) } }
        case .replication:
            let route = ReplicationRoute(core: core)
            let report = isWriting ? try await route.choose(parameters) : try route.show()
            return .document(report, pretty: pretty)
        case .placement: return try restores.placement(parameters)
        case .move:
            return .document(MoveReports.One(move: try moves.move(parameters)), 202, pretty: pretty)
        case .moveStop:
            return .document(MoveReports.One(move: try moves.stopMove(parameters)), pretty: pretty)
        case .moves:
            return .document(MoveReports.Moves(moves: try moves.moves(parameters)), pretty: pretty)
        case .drain:
            let drain = MoveReports.Drain(try await core.startDrain(try parameters.node(), path))
            return .document(MoveReports.OneDrain(drain: drain), 202, pretty: pretty)
        case .drainStop:
            let drain = MoveReports.Drain(try await core.stopDrain(try parameters.node(), path))
            return .document(MoveReports.OneDrain(drain: drain), pretty: pretty)
        case .drains:
            return .document(
                MoveReports.Drains(drains: try moves.drains(parameters)), pretty: pretty)
        case .volumeAccept:
            try await accept(parameters)
            return LocationLookup(core).reply(parameters)
        case .forgetServer:
            let node = try parameters.node()
            try await forgetServer(node)
            return .json(pretty: pretty) { $0.object { $0.field("node", node) } }
        default: return try moves.balance(isAsked: isWriting, pretty: pretty)
        }
    }

    private func withExecutor<R>(_ body: (Executor) throws(Obstacle) -> R) throws(Refusal) -> R {
        guard let executor = core.executor else { throw .lostLeadership }
        do throws(Obstacle) {
            return try body(executor)
        } catch {
            throw Refusal(error)
        }
    }

    func submit(_ request: JobRequest, for id: VolumeID) throws(Refusal) -> Job {
        try withExecutor { executor throws(Obstacle) in try executor.submit(request, for: id) }
    }

    private func submitJob(_ parameters: Parameters) throws(Refusal) -> Job {
        let id = try parameters.volumeID()
        let view = try core.requireWarmLeader()
        return try submit(try view.resolve(try OperatorRequest(parameters)), for: id)
    }

    /// Answers a dry run with the job that would start now, or with its refusal.
    private func plan(_ parameters: Parameters) throws(Refusal) -> Reply {
        let view = try core.requireWarmLeader()
        let plan: JobPlan?
        switch try PlanRequest(parameters) {
        case .job(let request, let id): plan = try preview(.job(try view.resolve(request)), for: id)
        case .move(let move): plan = try preview(.job(try view.resolve(move)), for: move.volume)
        case .drain(let id, let node, let directory):
            plan = try preview(.drain(try view.server(named: node), path: directory ?? ""), for: id)
        case .placement(let id, let replication):
            plan = try preview(.placement(replication), for: id)
        case .forgetServer(let node) where isGateway(node): plan = nil
        case .forgetServer(let node):
            _ = try withExecutor { executor throws(Obstacle) in
                try executor.forgettableDirectories(of: node)
            }
            plan = nil
        }
        return .document(JobPlan.One(plan: plan), pretty: parameters.isPretty)
    }

    private func preview(_ query: PlanQuery, for id: VolumeID) throws(Refusal) -> JobPlan {
        try withExecutor { executor throws(Obstacle) in
            JobPlan(try executor.preview(query, for: id))
        }
    }

    func stopJob(_ parameters: Parameters) throws(Refusal) -> Job {
        guard let id = Int(parameters["id"]) else {
            throw Refusal(400, "id is required: a job id from /vol/jobs")
        }
        guard let executor = core.executor else { throw .lostLeadership }
        do throws(Obstacle) {
            return try executor.stop(id)
        } catch {
            throw Refusal(406, error.description)
        }
    }

    func jobs(_ parameters: Parameters) throws(Refusal) -> [Job] {
        let id = try parameters.number("id", as: Int.self)
        let volume = try parameters.number("volumeId", as: VolumeID.self)
        let isActive = try parameters.flag("active")
        guard let scheduler = core.scheduler else {
            throw .lostLeadership
        }
        return scheduler.jobs(id: id, volume: volume, includingEnded: !isActive)
    }

    /// Runs an `accept` job, which resumes a volume with its remaining replicas, and waits for it.
    private func accept(_ parameters: Parameters) async throws(Refusal) {
        let id = try parameters.volumeID()
        let request = try core.requireWarmLeader().resolve(.accept(node: parameters.text("node")))
        guard let executor = core.executor else { throw .lostLeadership }
        let job: Job
        do throws(Obstacle) {
            job = try await executor.perform(request, for: id, queueTimeout: .seconds(20))
        } catch {
            throw Refusal(error)
        }
        guard job.state == .done else { throw Refusal(406, "volume \(id): \(job.error)") }
    }

    private func isGateway(_ node: String) -> Bool {
        GatewayRegistry(core).rows.contains { $0.address == node }
    }

    private func forgetServer(_ node: String) async throws(Refusal) {
        if isGateway(node) { return try await GatewayRegistry(core).forget(node) }
        _ = try core.requireWarmLeader()
        guard let executor = core.executor else { throw .lostLeadership }
        do throws(Obstacle) {
            try await executor.forgetServer(node)
            core.logger.info("volume server was forgotten", metadata: ["url": "\(node)"])
        } catch {
            throw Refusal(error)
        }
    }
}

extension Parameters {
    /// Parses an optional integer parameter.
    func number<Value: FixedWidthInteger>(_ name: String, as _: Value.Type) throws(Refusal)
        -> Value?
    {
        guard !self[name].isEmpty else { return nil }
        guard let value = Value(self[name]) else {
            throw Refusal(400, "\(name) must be a number, not \"\(self[name])\"")
        }
        return value
    }
}

extension LeaderView {
    /// Returns the key of a named server, or `nil` for no name; throws if it is not connected.
    private func key(of name: String?) throws(Refusal) -> ServerKey? {
        guard let name else { return nil }
        return try server(named: name).key
    }

    private func lastDisk() throws(Refusal) -> ServerKey {
        guard let key = DiskServers(topology).last else {
            throw Refusal(
                406, "this is only for a server with -eachDisk of whose disks just one works")
        }
        return key
    }

    /// Looks up the servers of a move, and returns the request for the scheduler.
    func resolve(_ move: MoveRequest) throws(Refusal) -> JobRequest {
        .move(from: try key(of: move.source), to: try key(of: move.target))
    }

    /// Looks up the servers of an operator's request, and returns the request for the scheduler.
    fileprivate func resolve(_ request: OperatorRequest) throws(Refusal) -> JobRequest {
        switch request {
        case .repair: .repair
        case .replication(let setting): .setReplication(setting)
        case .degrade: .degrade(to: try lastDisk())
        case .migrate(let diskType): .changeDiskType(DiskTypeName.inner(diskType))
        case .remove(let node, let isForced):
            .remove(try server(named: node).key, isForced ? .force : .proof, isTool: false)
        case .discard(let node): .discard(try server(named: node).key)
        case .delete: .delete
        case .merge(let node): .merge(including: try key(of: node))
        case .accept(let node): .accept(try key(of: node))
        case .forget: .forget
        case .encode(let ratio, let isForced, let domain):
            .encode(ratio, force: isForced, domain: domain)
        case .tier: .tier
        case .decode(let isForced): .decode(force: isForced)
        case .verifyShards: .verifyShards
        case .discardShards: .discardShards
        case .discardUpload: .discardUpload
        }
    }
}
