import Model
import Synchronization

extension MasterShared {
    /// Takes an operator's wish to have a volume elsewhere; empty texts leave it open from where and to where.
    mutating func ask(
        for id: VolumeID, from sourceName: String, to targetName: String,
        now: ContinuousClock.Instant
    ) throws(MoveRefusal) -> VolumeMove {
        if let seconds = warmUp.secondsLeft(now: now) {
            throw MoveRefusal(
                status: 503, text: "\(AssignRefusal.warmingUp(seconds: seconds))")
        }
        func server(_ name: String) throws(MoveRefusal) -> ServerNode? {
            if name.isEmpty { return nil }
            if let found = topology.server(named: name) { return found }
            throw MoveRefusal(
                status: 400,
                text:
                    "volume server \"\(name)\" is not connected: use the address shown in /dir/status"
            )
        }
        guard let entry = topology.volumes[id] else {
            throw MoveRefusal(text: "volume \(id) is not on any connected server")
        }
        let holders = topology.current(entry).holders
        let target = try server(targetName)
        guard let source = try server(sourceName)?.key ?? (holders.count == 1 ? holders.first : nil)
        else {
            let urls = holders.compactMap { topology.servers[$0]?.url }.joined(separator: ", ")
            throw MoveRefusal(
                status: 400,
                text:
                    "volume \(id) is on \(urls): choose a replica with source= (-from in weed "
                    + "volume move)"
            )
        }
        let isKnown = moves.running[id] != nil || moves.waiting.contains { $0.volume == id }
        guard !isKnown else { throw MoveRefusal(text: "volume \(id) is already being moved") }
        guard moves.waiting.count < Moves.waitingLimit else {
            throw MoveRefusal(
                status: 503, text: "\(Moves.waitingLimit) moves are already queued: try again later"
            )
        }
        if case .failure(let why) = plan(id, from: source, to: target?.key, now), !why.isBusy {
            throw MoveRefusal(text: "cannot move volume \(id): \(why.text)")
        }
        var move = VolumeMove(id: moves.newID(), volume: id, reason: .asked)
        let info = topology.servers[source]?.volumes[id]?.info
        (move.source, move.sourceURL) = (source, topology.servers[source]?.url ?? "")
        (move.target, move.targetURL) = (target?.key, target?.url ?? "")
        (move.collection, move.bytes) = (info?.collection ?? "", info?.size ?? 0)
        moves.waiting.append(move)
        moves.news += 1
        return move
    }

    /// Gives up a move that has not come to its switch.
    mutating func stopMove(_ id: Int) throws(MoveRefusal) -> VolumeMove {
        if let index = moves.waiting.firstIndex(where: { $0.id == id }) {
            moves.end(moves.waiting.remove(at: index), .stopped)
            return moves.ended.last ?? moves.waiting[index]
        }
        guard let move = moves.running.values.first(where: { $0.id == id }) else {
            let isOver = moves.ended.contains { $0.id == id }
            throw MoveRefusal(
                text: isOver
                    ? "move \(id) has already ended" : "there is no move \(id): see /vol/moves")
        }
        guard move.state == .copying else {
            throw MoveRefusal(text: "volume \(move.volume) is switching over: try again shortly")
        }
        move.control.isStopped.store(true, ordering: .relaxed)
        return move
    }
}
