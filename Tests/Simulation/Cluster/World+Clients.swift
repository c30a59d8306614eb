import Allocation
import Model
import Platform
import ReplicaControl
import Synchronization

@testable import Cluster
@testable import Needles
@testable import Replication

/// A client's operation at its coordinator.
struct ClientChange: Change {
    let operation: Operation
    let server: Server
    let volume: Volume
    /// What it expects to replace.
    let expected: Content?
    /// Its client gives up after the first try, which may have reached only some members.
    let givesUp: Bool
    /// Whether it was sent to another member.
    let wasSent = Box(false)

    var key: NeedleKey { NeedleKey(operation.key + 1) }
    var isConditional: Bool { expected != nil }
    var isAbandoned: Bool { givesUp && wasSent.value }

    func apply(
        isRepeated: Bool,
        _ completion: @escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void
    ) {
        let own = Content.file(operation.fileNumber)
        let condition = expected.map { expected -> NeedleCondition in
            { Content($0) == expected || (isRepeated && Content($0) == own) }
        }
        server.apply(operation, to: volume, condition: condition, completion)
    }

    func send(
        to peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        wasSent.value = true
        request(peer, stamp, isProbe: false, completion)
    }

    func probe(
        _ peer: String, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        guard server.world.plant != .probe else { return completion(.success(())) }
        request(peer, stamp, isProbe: true, completion)
    }

    private func request(
        _ peer: String, _ stamp: ChangeStamp, isProbe: Bool,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        server.askMember(peer, of: operation.volume, completion) { [operation] member, reply in
            member.receive(
                operation, member.world.planted(stamp, of: operation, at: member), isProbe: isProbe,
                reply)
        }
    }
}

extension Server {
    /// Sends a change or a probe to another member, which `receive` then handles.
    func askMember(
        _ peer: String, of id: VolumeID,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void,
        receive: @escaping World.Handler<ChangeOutcome<Void>>
    ) {
        let world = world
        let hasResponded = Box(false)
        let respond: Completion<ChangeOutcome<Void>> = { [self] result in
            guard !hasResponded.value else { return }
            hasResponded.value = true
            let reply = world.planted((try? result.get()) ?? .failure(.indeterminate("no answer")))
            after(.zero) { completion(reply) }
        }
        guard isAlive else { return respond(.success(.failure(.indeterminate("killed")))) }
        let timer = Box(
            world.timeline.after(3 * second) {
                respond(.success(.failure(.indeterminate("timeout"))))
            })
        // A duplicate carries the same token, even if its sender has the right key by then.
        let isRefused = Box(false)
        world.request(
            from: machine.number, to: world.machine(at: peer),
            {
                [sender = machine]
                (member, reply: @escaping Completion<ChangeOutcome<Void>>) in
                if isRefused.value { return reply(.success(.failure(.refused("wrong jwt")))) }
                guard sender.hasWrongKey == member.machine.hasWrongKey else {
                    isRefused.value = true
                    let history = world.oracle.volumes[id]
                    if history?.refusedSince == nil { history?.refusedSince = world.now }
                    return reply(.success(.failure(.refused("wrong jwt"))))
                }
                receive(member, reply)
            }
        ) { result in
            timer.value.action = nil
            respond(result)
        }
    }

    /// Makes a change in one replica, when the disk gets to it.
    func apply(
        _ operation: Operation, to volume: Volume, condition: NeedleCondition? = nil,
        _ completion: @escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void
    ) {
        let id = volume.id
        let key = NeedleKey(operation.key + 1)
        world.oracle.volumes[id]?.pending += 1
        let finish = { @Sendable [self] (result: Result<Void, NeedleError>) in
            world.oracle.volumes[id]?.pending -= 1
            completion(result.map { ChangeReceipt() })
        }
        after(diskTime, orElse: { finish(.failure(.closed(id))) }) { [self] in
            // The engine's pools run inline, so it has answered when the call returns.
            let result = Box(Result<Void, NeedleError>.failure(.closed(id)))
            let lastAppend = volume.lastAppend
            if operation.isDelete {
                volume.delete(key, cookie: Oracle.cookie, condition: condition) {
                    result.value = $0.map { _ in }
                    if case .failure(.notFound) = $0 { result.value = .success(()) }
                }
            } else {
                volume.write(key, cookie: Oracle.cookie, operation.content, condition: condition) {
                    result.value = $0.map { _ in }
                }
            }
            if volume.lastAppend != lastAppend { operation.recordedOn.insert(machine.diskNumber) }
            switch result.value {
            case .failure(let error) where error.isRefusal: break
            case .failure:
                operation.hasEffect = true
                operation.failedOn.insert(machine.diskNumber)
            case .success:
                operation.hasEffect = true
                operation.disks.insert(machine.diskNumber)
            }
            world.tell("\(name): \(operation.text): \(result.value)")
            world.touch(id)
            finish(result.value)
        }
    }

    func receive(
        _ operation: Operation, _ stamp: ChangeStamp, isProbe: Bool,
        _ reply: @escaping Completion<ChangeOutcome<Void>>
    ) {
        guard let volume = volumes[operation.volume] else {
            return reply(.success(.failure(.wrongEpoch(operation.volume))))
        }
        if world.plant == .stopAtFence, !isProbe, status(volume.id)?.phase == .fenced {
            return apply(operation, to: volume) { _ in reply(.success(.success(()))) }
        }
        host.receive(NeedleKey(operation.key + 1), stamp, in: volume) { done in
            guard isProbe else { return self.apply(operation, to: volume, done) }
            done(volume.refusal().map { .failure($0) } ?? .success(ChangeReceipt()))
        } _: { result in
            reply(.success(Server.memberReply(for: result, in: volume.id)))
        }
    }

    /// Returns what a member tells the coordinator of a change.
    static func memberReply<R>(for result: ChangeOutcome<R>, in id: VolumeID) -> ChangeOutcome<Void>
    {
        switch result {
        case .failure(.local(.closed)), .failure(.local(.moving)): .failure(.wrongEpoch(id))
        case .failure(.local(let error)):
            .failure(error.isRefusal ? .refused("\(error)") : .indeterminate("\(error)"))
        default: result.map { _ in }
        }
    }

    /// The only other member of a volume, if its server ended some seconds ago.
    func longDeadPeer(of volume: Volume) -> Machine? {
        guard status(volume.id)?.phase == .active, let peers = host.members(of: volume),
            peers.count == 1,
            case let peer = world.machine(at: peers[0]), peer.server == nil,
            let confirmed = host.replica(volume)?.confirmedAt.load(ordering: .relaxed),
            // A late activation counts as a sign of life.
            confirmed + 1_100_000_000 < wallClock
        else { return nil }
        return peer
    }

    /// Makes a change that came with `type=replicate`, which may replace any other.
    func receiveWithoutEpoch(_ operation: Operation, _ reply: @escaping Completion<Void>) {
        guard let volume = volumes[operation.volume], let admission = host.admitWithoutEpoch(volume)
        else { return reply(.failure(StepError(.refused, "no member"))) }
        apply(operation, to: volume) { [world] result in
            world.noteUnordered(operation)
            admission.end()
            reply(result.map { _ in }.mapError { StepError($0) })
        }
    }
}

extension Operation {
    var text: String {
        "\(isDelete ? "delete" : "put") \(number) of key \(key) in volume \(volume)"
    }
}

/// Clients, which also go to servers that lookups no longer name.
extension World {
    func sendRequestsRepeatedly() {
        guard isFaulty else { return }
        if let id = pick(from: oracle.ids) { sendRequests(to: id) }
        timeline.after(pick(1...500) * millisecond) { self.sendRequestsRepeatedly() }
    }

    /// A few requests at about the same time, often for one key.
    func sendRequests(to id: VolumeID) {
        if let buckets { return buckets.sendRequests() }
        if let takeover = takeovers[id], chance(25), let machine = pick(from: machines) {
            takeover.delete(pick(0...2), on: machine)
        }
        if let leader, let set = ReplicaSet(id, in: leader.map), set.isAssignable || set.isEncoded,
            leader.scheduler.running[id]?.kind != .create
        {
            oracle.volumes[id]?.isPublished = true
        }
        guard oracle.volumes[id]?.isPublished == true,
            aim?.idle.contains(id) != true || steps(of: id).contains("remove")
        else { return }
        let key = pick(0...History.keyCount - 1)
        for _ in 0..<(chance(30) ? pick(2...3) : 1) {
            guard let server = pick(from: servers(with: id)) else { return }
            let isRead = chance(25)
            server.after(pick(0...3000)) { [self] in
                if isRead { read(key, of: id, on: server) } else { change(key, of: id, on: server) }
            }
        }
    }

    func servers(with id: VolumeID) -> [Server] {
        machines.compactMap(\.server).filter { $0.isAlive && $0.volumes[id] != nil }
    }

    func change(
        _ key: Int, of id: VolumeID, on server: Server, isDelete: Bool? = nil,
        restoring: Restoration? = nil,
        _ completion: (@Sendable (Bool) -> Void)? = nil
    ) {
        guard let volume = server.volumes[id], !server.isOver(volume) else { return }
        let operation = oracle.begin(id, key: key, isDelete: isDelete ?? chance(25), on: server)
        operation.restoration = restoring
        var expected = completion == nil && chance(15) ? server.contents(id)?[key] : nil
        if restoring != nil, plant != .undelete { expected = .absent }
        let change = ClientChange(
            operation: operation, server: server, volume: volume, expected: expected,
            givesUp: completion == nil && operation.number.isMultiple(of: 8))
        let peer = server.longDeadPeer(of: volume)
        let epoch = server.status(id)?.epoch
        tell("\(server.name) coordinates \(operation.text)")
        server.host.submit(change, to: volume) { [self] admission in
            if server.isAlive { fanOut(change, admission) }
        } completion: { [self] outcome in
            guard server.isAlive else { return }
            tell("\(server.name): \(operation.text) ends: \(outcome)".prefix(200).description)
            oracle.end(operation)
            guard case .success = outcome else {
                coverage.count("failed changes")
                if let peer, peer.server == nil, peer.endedAt < operation.began,
                    server.status(id)?.epoch == epoch
                {
                    checkHopeless(operation)
                }
                completion?(false)
                return
            }
            acknowledge(change)
            completion?(true)
        }
    }

    /// Invariant 8: a change that is certain to fail changes nothing.
    private func checkHopeless(_ operation: Operation) {
        coverage.count("changes that were certain to fail")
        guard operation.hasEffect, !oracle.haveClocksStepped else { return }
        fail(8, "\(operation.text) took effect, although the other member was long down")
    }

    private func acknowledge(_ change: ClientChange) {
        let id = change.volume.id
        let server = change.server
        losses.ledger.acknowledge(change.operation)
        oracle.volumes[id]?.refusedSince = nil
        review(id)
        guard !isOnItsOwn(server, id) else { return coverage.count("unprotected changes") }
        let isProtected = oracle.acknowledge(change.operation)
        coverage.count(isProtected ? "protected changes" : "unprotected changes")
        if isProtected, !change.wasSent.value, server.status(id)?.phase == .active {
            fail(1, "volume \(id) takes changes in an epoch with one member")
        }
        touch(id)
    }

    /// Stands in for the HTTP path of compatibility mode; it records no hints.
    private func fanOut(_ change: ClientChange, _ admission: Admission) {
        let operation = change.operation
        let server = change.server
        let named = leader?.lookup(operation.volume).map(\.machine) ?? []
        let peers = named.filter { $0 !== server.machine }
        // The change is refused, even if a try in an earlier epoch has put it on every named replica.
        guard peers.count + 1 >= change.volume.replication.copies else {
            oracle.end(operation)
            return admission.end()
        }
        let left = Box(peers.count + 1)
        let count = { @Sendable [self] in
            left.value -= 1
            guard left.value <= 0 else { return }
            oracle.end(operation)
            if operation.disks.count == peers.count + 1 { acknowledgeUnordered(operation) }
            admission.end()
        }
        coverage.count("changes in compatibility mode")
        server.apply(operation, to: change.volume) { [self] _ in
            noteUnordered(operation)
            count()
        }
        for peer in peers {
            request(
                from: server.machine.number, to: peer, mayRepeat: false,
                { $0.receiveWithoutEpoch(operation, $1) }
            ) { (_: Result<Void, StepError>) in count() }
        }
    }

    func read(_ key: Int, of id: VolumeID, on server: Server) {
        ClientRead(key: key, id: id, server: server) { _ in }.start()
    }
}
