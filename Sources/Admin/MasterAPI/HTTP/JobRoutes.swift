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
        case .balance, .ids:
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
            // An earlier master ignores `dryRun`, and would carry out any kind that it knows.
            guard ["encode", "tier", "decode", "discardShards"].contains(parameters["kind"]) else {
                throw Refusal(400, "dryRun needs the kind encode, tier, decode or discardShards")
            }
            return try plan(parameters)
        case .plan: return try plan(parameters)
        case .job: return .object("job", try submitJob(parameters), 202, pretty: pretty)
        case .jobStop: return .object("job", try stopJob(parameters), pretty: pretty)
        case .jobs: return .list("jobs", try jobs(parameters), pretty: pretty)
        case .ids: return try await restores.ids(parameters, isWriting: isWriting)
        case .backup: return try await BackupRoutes(core: core).report(parameters)
        case .forgetBackup: return try await BackupRoutes(core: core).forget(parameters)
        case .rules:
            return .list("rules", try RuleRoutes(core: core).list(parameters), pretty: pretty)
        case .rule:
            return .object(
                "rule", try await RuleRoutes(core: core).change(parameters), pretty: pretty)
        case .placement: return try restores.placement(parameters)
        case .move: return .object("move", try moves.move(parameters), 202, pretty: pretty)
        case .moveStop: return .object("move", try moves.stopMove(parameters), pretty: pretty)
        case .moves: return .list("moves", try moves.moves(parameters), pretty: pretty)
        case .drain:
            let report = try await core.startDrain(try parameters.node(), path)
            return .object("drain", report, 202, pretty: pretty)
        case .drainStop:
            let report = try await core.stopDrain(try parameters.node(), path)
            return .object("drain", report, pretty: pretty)
        case .drains: return .list("drains", try moves.drains(parameters), pretty: pretty)
        case .volumeAccept:
            try await accept(parameters)
            return VolumeLookup(core).reply(parameters)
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
        return try submit(try core.requireWarmLeader().request(parameters), for: id)
    }

    /// Answers a dry run with the job that would start now, or with its refusal.
    private func plan(_ parameters: Parameters) throws(Refusal) -> Reply {
        let view = try core.requireWarmLeader()
        let pretty = parameters.isPretty
        guard parameters["kind"] != "forgetServer" else {
            let node = try parameters.node()
            _ = try withExecutor { executor throws(Obstacle) in
                try executor.forgettableDirectories(of: node)
            }
            return .json(pretty: pretty) { $0.object { _ in } }
        }
        let id = try parameters.volumeID()
        let query = try view.query(parameters)
        let job = try withExecutor { executor throws(Obstacle) in
            try executor.preview(query, for: id)
        }
        return .object("plan", JobPlan(job: job), pretty: pretty)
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
        let request = JobRequest.accept(try core.requireWarmLeader().server(parameters, "node"))
        guard let executor = core.executor else { throw .lostLeadership }
        let job: Job
        do throws(Obstacle) {
            job = try await executor.perform(request, for: id, queueTimeout: .seconds(20))
        } catch {
            throw Refusal(error)
        }
        guard job.state == .done else { throw Refusal(406, "volume \(id): \(job.error)") }
    }

    private func forgetServer(_ node: String) async throws(Refusal) {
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
    func volumeID() throws(Refusal) -> VolumeID {
        guard let id = VolumeID(self["volumeId"]) else {
            throw Refusal(400, "volumeId is required")
        }
        return id
    }

    fileprivate func node() throws(Refusal) -> String {
        guard !self["node"].isEmpty else {
            throw Refusal(400, "node is required: the host:port of a volume server")
        }
        return self["node"]
    }

    func flag(_ name: String) throws(Refusal) -> Bool {
        guard ["", "false", "true"].contains(self[name]) else {
            throw Refusal(400, "\(name) must be true or false")
        }
        return self[name] == "true"
    }

    fileprivate func requiredReplication() throws(Refusal) -> ReplicaPlacement {
        guard case let text = self["replication"], !text.isEmpty,
            let replication = try? ReplicaPlacement(parsing: text)
        else { throw Refusal(400, "replication is required: three digits, such as 001") }
        return replication
    }

    /// The parameter `shards`, in which a plus sign that the client did not escape arrives as a space.
    var ratioText: String { String(self["shards"].map { $0 == " " ? "+" : $0 }) }

    fileprivate func ratio() throws(Refusal) -> ShardRatio? {
        let text = ratioText
        guard !text.isEmpty else { return nil }
        guard let ratio = ShardRatio(parsing: text) else {
            throw Refusal(
                400,
                "shards must be the numbers of data and parity shards, such as 10+4, and at most "
                    + "\(ShardRatio.totalLimit) together, not \"\(text.prefix(64))\"")
        }
        return ratio
    }

    func failureDomain() throws(Refusal) -> FailureDomain? {
        let text = self["survive"]
        guard text.isEmpty || FailureDomain(parsing: text) != nil else {
            throw Refusal(
                400, "survive must be server, rack or dataCenter, not \"\(text.prefix(64))\"")
        }
        return FailureDomain(parsing: text)
    }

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
    /// Returns the connected volume server given in the request parameter `name`.
    ///
    /// Returns `nil` if the parameter is absent, and throws if the server is not connected.
    func server(_ parameters: Parameters, _ name: String) throws(Refusal) -> ServerKey? {
        parameters[name].isEmpty ? nil : try server(named: parameters[name]).key
    }

    func move(_ parameters: Parameters) throws(Refusal) -> JobRequest {
        .move(from: try server(parameters, "source"), to: try server(parameters, "target"))
    }

    fileprivate func query(_ parameters: Parameters) throws(Refusal) -> PlanQuery {
        switch parameters["kind"] {
        case "move": .job(try move(parameters))
        case "drain":
            .drain(try server(named: try parameters.node()), path: parameters["directory"])
        case "placement": .placement(try parameters.requiredReplication())
        default: .job(try request(parameters))
        }
    }

    fileprivate func request(_ parameters: Parameters) throws(Refusal) -> JobRequest {
        switch parameters["kind"] {
        case "repair": return .repair
        case "delete": return .delete
        case "forget": return .forget
        case "migrate":
            guard case let type = parameters["disk"], (1...64).contains(type.utf8.count) else {
                throw Refusal(400, "disk is required: a disk type, such as hdd", cause: .invalid)
            }
            return .changeDiskType(DiskTypeName.inner(type))
        case "merge": return .merge(including: try server(parameters, "node"))
        case "accept": return .accept(try server(parameters, "node"))
        case "remove":
            let rule: RemovalRule = try parameters.flag("force") ? .force : .proof
            return .remove(try server(named: try parameters.node()).key, rule, isTool: false)
        case "discard": return .discard(try server(named: try parameters.node()).key)
        case "encode":
            return .encode(
                try parameters.ratio(), force: try parameters.flag("force"),
                domain: try parameters.failureDomain())
        case "decode": return .decode(force: try parameters.flag("force"))
        case "tier": return .tier
        case "verifyShards": return .verifyShards
        case "discardShards": return .discardShards
        case "replication": return .setReplication(try parameters.requiredReplication())
        default:
            throw Refusal(
                400,
                "kind is required: repair, replication, migrate, remove, discard, delete, merge, accept, "
                    + "forget, encode, tier, decode, verifyShards or discardShards"
            )
        }
    }
}
