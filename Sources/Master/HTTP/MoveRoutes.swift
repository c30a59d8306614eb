import HTTPServer
import Model
import Synchronization
import Wire

/// Moving volumes, as an operator asks for it.
extension MasterHandler {
    /// Answers the routes of moves, drains and balance.
    func moves(_ route: Route, _ parameters: Parameters, _ method: HTTPMethod) async -> Reply {
        let isReading = method == .get || method == .head
        let isWriting = method == .post || method == .put
        let pretty = parameters.isPretty
        switch route {
        case .moves, .drains:
            guard isReading else { return .methodNotAllowed("GET, HEAD") }
        case .balance:
            guard isReading || isWriting else { return .methodNotAllowed("GET, HEAD, POST") }
        default:
            guard isWriting else { return .methodNotAllowed("POST") }
        }
        do throws(MoveRefusal) {
            switch route {
            case .move: return .object("move", try core.move(parameters), 202, pretty: pretty)
            case .moveStop: return .object("move", try core.stopMove(parameters), pretty: pretty)
            case .moves: return .list("moves", core.moves(parameters), pretty: pretty)
            case .drain:
                let report = try await core.drain(parameters, isBegun: true)
                return .object("drain", report, 202, pretty: pretty)
            case .drainStop:
                let report = try await core.drain(parameters, isBegun: false)
                return .object("drain", report, pretty: pretty)
            case .drains: return .list("drains", core.drains(parameters), pretty: pretty)
            default: return core.balance(isAsked: isWriting, pretty: pretty)
            }
        } catch {
            return .error(error.status, error.text, pretty: pretty)
        }
    }
}

/// Why something about moves is not done.
struct MoveRefusal: Error {
    var status = 406
    let text: String
}

extension MasterCore {
    /// Takes a wish for a move.
    fileprivate func move(_ parameters: Parameters) throws(MoveRefusal) -> VolumeMove {
        guard let id = VolumeID(parameters["volumeId"]) else {
            throw MoveRefusal(status: 400, text: "volumeId is required")
        }
        let (source, target) = (parameters["source"], parameters["target"])
        let result = change { shared -> Result<VolumeMove, MoveRefusal> in
            Result { () throws(MoveRefusal) in
                try shared.ask(for: id, from: source, to: target, now: .now)
            }
        }
        moveNews.tell()
        return try result.get()
    }

    fileprivate func stopMove(_ parameters: Parameters) throws(MoveRefusal) -> VolumeMove {
        guard let id = Int(parameters["id"]) else {
            throw MoveRefusal(status: 400, text: "id is required: a move id from /vol/moves")
        }
        let result = change { shared -> Result<VolumeMove, MoveRefusal> in
            Result { () throws(MoveRefusal) in try shared.stopMove(id) }
        }
        return try result.get()
    }

    fileprivate func moves(_ parameters: Parameters) -> [VolumeMove] {
        let (id, volume) = (Int(parameters["id"]), VolumeID(parameters["volumeId"]))
        return shared.withLock { $0.moves.all }
            .filter { (id == nil || $0.id == id) && (volume == nil || $0.volume == volume) }
    }

    fileprivate func drain(
        _ parameters: Parameters, isBegun: Bool
    ) async throws(MoveRefusal) -> DrainReport {
        let (node, directory) = (parameters["node"], parameters["directory"])
        guard !node.isEmpty else {
            throw MoveRefusal(
                status: 400, text: "node is required: the host:port of a volume server")
        }
        let (place, before) = shared.withLock { shared in
            let before = shared.drainReports(.now).first { $0.isNamed(node, directory) }
            // one that is away can be given up too
            let place =
                before.map { .success($0.drain.place) } ?? shared.drainPlace(node, directory)
            return (place, before)
        }
        let found: DrainPlace
        switch place {
        case .success(let place): found = place
        case .failure(let error): throw MoveRefusal(status: 400, text: error.description)
        }
        guard isBegun || before != nil else {
            throw MoveRefusal(text: "\(node) \(directory) is not being drained")
        }
        do throws(PeerError) {
            try await setDrained(found, isBegun)
        } catch {
            throw MoveRefusal(status: 503, text: "\(error)")
        }
        let reports = shared.withLock { $0.drainReports(.now) }
        guard var report = reports.first(where: { $0.drain.place == found }) ?? before else {
            throw MoveRefusal(status: 503, text: "this master lost leadership: try again")
        }
        if !isBegun { report.state = .stopped }
        return report
    }

    fileprivate func drains(_ parameters: Parameters) -> [DrainReport] {
        let (node, directory) = (parameters["node"], parameters["directory"])
        return shared.withLock { $0.drainReports(.now) }.filter {
            (node.isEmpty || $0.isNamed(node, directory.isEmpty ? $0.drain.directory : directory))
        }
    }

    fileprivate func balance(isAsked: Bool, pretty: Bool) -> Reply {
        let (shares, isRunning) = shared.withLock { shared in
            if isAsked { shared.moves.balance.isWanted = true }
            let types = Set(shared.topology.servers.values.flatMap { $0.maxVolumes.keys })
            return (
                types.sorted().map { shared.shares($0) },
                isAsked || !shared.moves.balance.running.isEmpty
            )
        }
        if isAsked { moveNews.tell() }
        let idle = configuration.balanceIntervalSeconds > 0 ? "idle" : "off"
        return .json(isAsked ? 202 : 200, pretty: pretty) {
            $0.object {
                $0.object("balance") { json in
                    json.field("state", isRunning ? "running" : idle)
                    json.field("spread", shares.map(BalanceRule.spread).max() ?? 0)
                    json.key("servers")
                    json.array { json in
                        for share in shares.joined() {
                            json.object {
                                $0.field("node", share.url)
                                $0.field("diskType", LayoutKey.shown(share.diskType))
                                $0.field("bytes", UInt64(max(0, share.bytes)))
                                $0.field("wanted", UInt64(max(0, share.wanted)))
                            }
                        }
                    }
                }
            }
        }
    }
}
