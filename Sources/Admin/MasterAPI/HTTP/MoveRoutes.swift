import Cluster
import Master
import Model
import ReplicaControl
import Synchronization

/// The handlers of the operator routes for moves, drains and balancing.
struct MoveRoutes {
    let core: MasterCore

    func move(_ parameters: Parameters) throws(Refusal) -> MoveReport {
        let id = try parameters.volumeID()
        let request = try core.requireWarmLeader().move(parameters)
        let job: Job
        do throws(Refusal) {
            job = try JobRoutes(core: core).submit(request, for: id)
        } catch {
            guard error.status == 406 else { throw error }
            throw Refusal(406, "cannot move volume \(id): \(error.text)", cause: error.cause)
        }
        guard let move = MoveReport(job) else { throw .lostLeadership }
        return move
    }

    func stopMove(_ parameters: Parameters) throws(Refusal) -> MoveReport {
        guard let id = Int(parameters["id"]) else {
            throw Refusal(400, "id is required: a move id from /vol/moves")
        }
        guard let move = try moves(parameters).first else {
            throw Refusal(406, "there is no move \(id): see /vol/moves")
        }
        guard !move.job.state.isOver else { throw Refusal(406, "move \(id) has already ended") }
        return MoveReport(try JobRoutes(core: core).stopJob(parameters)) ?? move
    }

    func moves(_ parameters: Parameters) throws(Refusal) -> [MoveReport] {
        try JobRoutes(core: core).jobs(parameters).compactMap(MoveReport.init)
    }

    func drains(_ parameters: Parameters) throws(Refusal) -> [DrainReport] {
        let node = parameters["node"]
        let directory = parameters["directory"]
        return core.drainReports(try core.requireLeader()).filter {
            node.isEmpty || $0.drain.isNamed(node, directory.isEmpty ? $0.drain.path : directory)
        }
    }

    func balance(isAsked: Bool, pretty: Bool) throws(Refusal) -> Reply {
        if isAsked { core.requestBalance() }
        let view = try core.requireLeader()
        let shares = Set(view.topology.connectedServers.flatMap(\.diskTypes)).sorted().map {
            ServerShare.all($0, view.topology, view.scheduler)
        }
        let isRunning = isAsked || view.scheduler.balance.isRunning
        let idle = view.scheduler.settings.balanceInterval == nil ? "off" : "idle"
        return .json(isAsked ? 202 : 200, pretty: pretty) {
            $0.object {
                $0.object("balance") { json in
                    json.field("state", isRunning ? "running" : idle)
                    json.field("spread", shares.map(ServerShare.spread).max() ?? 0)
                    json.array("servers") { json in
                        for share in shares.joined() {
                            json.object {
                                $0.field("node", share.server.url)
                                $0.field("diskType", DiskTypeName.shown(share.diskType))
                                $0.field("bytes", UInt64(min(max(0, share.bytes), 1e19)))
                                $0.field("wanted", UInt64(min(max(0, share.wanted), 1e19)))
                            }
                        }
                    }
                }
            }
        }
    }
}
