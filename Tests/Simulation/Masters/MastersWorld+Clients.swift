import Allocation
import Model
import Raft

/// Something a client wants, from its first attempt to its answer.
struct Operation {
    let count: UInt32
    let request: RequestID
    let client: Int
    /// The largest volume id that had been answered when it began.
    let floor: VolumeID
    var attempts = 0
    var isDone = false
    /// An attempt is on its way.
    var isOpen = false
}

extension MastersWorld {
    /// A client does its next thing, or tries again.
    func act(_ client: Int) throws {
        guard !isQuiet else { return }
        events.add(.act(client: client), at: now + pause())
        let running = masters.indices.filter { masters[$0].isRunning && !masters[$0].isPaused }
        guard !running.isEmpty else { return }
        let leaders = running.filter { masters[$0].process?.status.role == .leader }
        let node = leaders.isEmpty || dice.oneIn(5) ? dice.pick(running) : dice.pick(leaders)
        if dice.oneIn(2) { try takeKeys(node) }
        if let current = clients[client], !operations[current].isDone {
            if !operations[current].isOpen { try attempt(current, node) }
            return
        }
        operations.append(newOperation(of: client))
        clients[client] = operations.count - 1
        try attempt(operations.count - 1, node)
    }

    private func pause() -> UInt64 { UInt64(5000 + dice.below(weather.clientPause)) }

    private func newOperation(of client: Int) -> Operation {
        Operation(
            count: UInt32(1 + dice.below(3)),
            request: RequestID(high: dice.next(), low: dice.next()),
            client: client, floor: history.largestVolume)
    }

    /// An idle client asks for volume ids here.
    func askForVolumes(_ node: Int) throws {
        for client in clients.indices {
            if let current = clients[client], !operations[current].isDone { continue }
            operations.append(newOperation(of: client))
            clients[client] = operations.count - 1
            return try attempt(operations.count - 1, node)
        }
    }

    private func attempt(_ number: Int, _ node: Int) throws {
        operations[number].attempts += 1
        let time = masters[node].clock(now)
        let count = operations[number].count
        if operations[number].attempts > 1 { coverage.repeatedRequests += 1 }
        var command = MasterCommand.allocateVolumeIDs(
            count: count, request: operations[number].request)
        if mutant == .idComputedAtProposal, let state = masters[node].process?.state {
            command = .raiseMaxVolumeID(state.maxVolumeID + count)
        }
        try propose(command, for: number, node, time)
        events.add(
            .giveUp(operation: number, attempt: operations[number].attempts),
            at: now + UInt64(200_000 + dice.below(800_000)))
        try pump(node)
    }

    private func propose(
        _ command: MasterCommand, for number: Int, _ node: Int, _ time: Milliseconds
    ) throws {
        do throws(ProposalRefusal) {
            guard
                let place = try masters[node].process?.core.propose(command.encoded, now: time)
            else { return }
            operations[number].isOpen = true
            masters[node].process?.waiting.append((place.index, place.term, number))
        } catch {
            operations[number].isOpen = false
        }
    }

    /// An attempt takes too long: nobody knows what becomes of it, the client tries again.
    func giveUp(_ operation: Int, _ attempt: Int) {
        if operations[operation].attempts == attempt { lose(operation) }
    }

    /// An attempt ended without an answer; it may still take effect.
    func lose(_ operation: Int) {
        guard operation >= 0, !operations[operation].isDone else { return }
        if operations[operation].isOpen { coverage.uncertain += 1 }
        operations[operation].isOpen = false
    }

    /// An entry was applied by the node that was asked.
    func respond(_ number: Int, _ result: MasterResult, _ node: Int) throws {
        if number < 0 { return completeReservation(result, node) }
        guard !operations[number].isDone else { return }
        operations[number].isDone = true
        coverage.acknowledged += 1
        let count = operations[number].count
        switch result {
        case .volumeIDs(let ids): try allocated(ids, number)
        case .maxVolumeID(let last): try allocated(last - count + 1..<last + 1, number)
        case .refused(let refusal): throw MastersViolation("an allocation was refused: \(refusal)")
        default: throw MastersViolation("an allocation was answered \(result)")
        }
    }

    private func allocated(_ ids: Range<VolumeID>, _ number: Int) throws {
        coverage.volumesAllocated += ids.count
        guard ids.lowerBound > operations[number].floor else {
            throw MastersViolation(
                "volumes \(ids) for an operation that began when \(operations[number].floor) "
                    + "had been given out")
        }
        try history.got(ids, operation: number)
    }

    // MARK: Keys

    /// A leader gives out keys while it has windows of its own term.
    func takeKeys(_ node: Int) throws {
        guard let process = masters[node].process, process.isServing,
            process.keysTerm == process.status.term
        else { return }
        let count = UInt64(1 + dice.below(500))
        guard let first = masters[node].process?.keys.take(count) else { return }
        let newest = masters.compactMap { $0.process?.status }.filter { $0.role == .leader }
        if newest.contains(where: { $0.term > process.status.term }) {
            coverage.deposedStillGiving += 1
        }
        coverage.keysGiven += Int(count)
        try history.gave(first, count, by: masters[node].id)
    }

    /// What a leader does by itself: reserves a window of keys in its own term.
    func serve(_ node: Int) throws {
        guard !isQuiet, let process = masters[node].process, process.isServing, !process.isReserving
        else { return }
        if process.keysTerm != process.status.term {
            masters[node].process?.keys = KeyWindows()
            masters[node].process?.keysTerm = process.status.term
            let end = process.state.keyCeiling
            if mutant == .windowInherited, end > KeyWindows.smallest {
                masters[node].process?.keys.finishRefill(end - KeyWindows.smallest..<end)
            }
        }
        guard masters[node].process?.keys.startRefill() == true else { return }
        if mutant == .windowWithoutLog {
            let start = process.state.keyCeiling
            masters[node].process?.keys.finishRefill(start..<start + KeyWindows.smallest)
            return
        }
        let command = MasterCommand.reserveKeys(count: KeyWindows.smallest)
        do throws(ProposalRefusal) {
            let time = masters[node].clock(now)
            if let place = try masters[node].process?.core.propose(command.encoded, now: time) {
                masters[node].process?.waiting.append((place.index, place.term, -1))
            }
        } catch {
            masters[node].process?.keys.finishRefill(nil)
        }
        try pump(node)
    }

    private func completeReservation(_ result: MasterResult, _ node: Int) {
        guard case .keys(let window) = result, let process = masters[node].process,
            process.isServing, process.keysTerm == process.status.term
        else { return }
        coverage.windows += 1
        masters[node].process?.keys.finishRefill(window)
    }
}
