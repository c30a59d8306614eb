import AdminDocuments
import Cluster
import Master
import Model
import ReplicaControl
import Synchronization

/// The handlers of the operator routes for moves, drains and balancing.
struct MoveRoutes {
    let core: MasterCore

    func move(_ parameters: Parameters) throws(Refusal) -> MoveReports.Move {
        let asked = try MoveRequest(parameters)
        let id = asked.volume
        let request = try core.requireWarmLeader().resolve(asked)
        let job: Job
        do throws(Refusal) {
            job = try JobRoutes(core: core).submit(request, for: id)
        } catch {
            guard error.status == 406 else { throw error }
            throw Refusal(406, "cannot move volume \(id): \(error.text)", cause: error.cause)
        }
        guard let move = MoveReports.Move(job) else { throw .lostLeadership }
        return move
    }

    func stopMove(_ parameters: Parameters) throws(Refusal) -> MoveReports.Move {
        guard let id = Int(parameters["id"]) else {
            throw Refusal(400, "id is required: a move id from /vol/moves")
        }
        guard let move = try moves(parameters).first else {
            throw Refusal(406, "there is no move \(id): see /vol/moves")
        }
        guard !move.state.isOver else { throw Refusal(406, "move \(id) has already ended") }
        return MoveReports.Move(try JobRoutes(core: core).stopJob(parameters)) ?? move
    }

    func moves(_ parameters: Parameters) throws(Refusal) -> [MoveReports.Move] {
        try JobRoutes(core: core).jobs(parameters).compactMap { MoveReports.Move($0) }
    }

    func drains(_ parameters: Parameters) throws(Refusal) -> [MoveReports.Drain] {
        let node = parameters["node"]
        let directory = parameters["directory"]
        let reports = core.drainReports(try core.requireLeader()).filter {
            node.isEmpty || $0.drain.isNamed(node, directory.isEmpty ? $0.drain.path : directory)
        }
        return reports.map { MoveReports.Drain($0) }
    }

    func balance(isAsked: Bool, pretty: Bool) throws(Refusal) -> Reply {
        if isAsked { core.requestBalance() }
        let view = try core.requireLeader()
        let shares = Set(view.topology.connectedServers.flatMap(\.diskTypes)).sorted().map {
            ServerShare.all($0, view.topology, view.scheduler)
        }
        let isRunning = isAsked || view.scheduler.balance.isRunning
        let idle = view.scheduler.settings.balanceInterval == nil ? "off" : "idle"
        let servers = shares.joined().map {
            MoveReports.Balance.Server(
                node: $0.server.url, diskType: DiskTypeName.shown($0.diskType),
                bytes: UInt64(min(max(0, $0.bytes), 1e19)),
                wanted: UInt64(min(max(0, $0.wanted), 1e19)))
        }
        let balance = MoveReports.Balance(
            state: isRunning ? "running" : idle, spread: shares.map(ServerShare.spread).max() ?? 0,
            servers: servers)
        return .document(
            MoveReports.OneBalance(balance: balance), isAsked ? 202 : 200, pretty: pretty)
    }
}
