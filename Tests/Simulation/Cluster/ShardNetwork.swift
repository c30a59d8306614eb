import Model
import Platform
import ReplicaControl

@testable import Cluster
@testable import Needles
@testable import Shards
@testable import Replication

/// What a server's real ``ShardHost`` runs in.
///
/// Calls to other servers block in production. Here they are answered or fail at once, and a
/// server can still die at any disk operation in between.
struct ShardNetwork: ShardEnvironment {
    let server: Server

    var world: World { server.world }
    var objectStore: (any TierStore)? { BucketClient(server: server) }
    var now: Duration { server.now }
    var wallClock: UInt64 { server.wallClock }

    func random() -> UInt64 { server.random() }

    func statusChanged() { server.statusChanged() }

    func measure(_ directory: Int) -> Bool { true }

    func isStalled(_ directory: Int) -> Bool { false }

    func isLocal(_ address: PeerAddress) -> Bool { address == server.machine.address }

    func room(in directory: Int) -> ShardRoom {
        ShardRoom(
            usableBytes: server.machine.room(in: directory).usableBytes,
            refusal: server.space.reason,
            isDraining: world.isDrained(server.machine.directories[directory]))
    }

    func volume(_ id: VolumeID, openedAs openID: OpenID) throws(StepError) -> Volume {
        guard let volume = server.volumes[id], server.status(id)?.openID == openID else {
            throw StepError(.stale, "volume \(id) was closed or opened again")
        }
        return volume
    }

    func buildReplica(
        _ extraction: ShardExtraction, from base: any BaseSource, isCancelled: () -> Bool
    ) throws(StepError) -> UInt64 {
        var lostFiles: UInt64 = 0
        do {
            try buildReplica(extraction.volume, diskType: "", bytes: 0) { writer in
                try writer.extract(base, extraction.encoding, acceptsLoss: extraction.acceptsLoss)
                lostFiles = writer.lostFiles
            }
        } catch {
            throw StepError(error)
        }
        return lostFiles
    }

    func buildReplica(
        _ name: VolumeName, diskType: String, bytes: UInt64,
        _ fill: (inout DataFileWriter) throws -> Void
    ) throws {
        let id = name.id
        let machine = server.machine
        guard !machine.has(id), (server.absences[id] ?? .expired) == .expired else {
            throw NeedleError.exists(id)
        }
        machine.place(id)
        // Shards have what the volume had at an earlier time.
        defer { if machine.has(id) { world.noteRollback(of: machine, only: id) } }
        server.serve(
            try Volume.build(
                paths: machine.paths(id), environment: server.engine, diskID: 0,
                diskType: machine.directory(of: id).diskType, fill)
        )
        world.noteLackingKeys(of: id, on: machine)
        world.coverage.count("extractions")
    }

    // MARK: Other nodes

    /// Throws unless a request to a node and its reply arrive in time.
    private func exchange(with node: Int, within limit: Ticks) throws(StepError) {
        guard server.isAlive, world.isOpen(from: node, to: server.machine.number),
            (world.latency(from: server.machine.number, to: node) ?? .max) < limit
        else { throw StepError(.unreachable, "no connection") }
    }

    func reach(_ address: PeerAddress, isPatient: Bool = true) throws(StepError) -> Server {
        let machine = world.machine(at: address.http)
        try exchange(with: machine.number, within: isPatient ? 10 * second : 500 * millisecond)
        guard let peer = machine.server, peer.isAlive, peer.frozenUntil <= world.now,
            isPatient || peer.slowUntil <= world.now
        else { throw StepError(.unreachable, "no answer") }
        return peer
    }

    func reachLeader() throws(StepError) -> Leader {
        guard let leader = world.leader else { throw StepError(.unreachable, "no leader") }
        try exchange(with: leader.node, within: 2 * second)
        return leader
    }

    func locate(_ encoding: EncodingID, of volume: VolumeID) throws(StepError) -> [ShardLocation] {
        let leader = try reachLeader()
        let shards = leader.map.shards(of: volume).filter { $0.encoding == encoding }
        let departed = leader.scheduler.departedShards(
            of: volume, encoding: encoding, connected: shards)
        return (shards + (world.plant == .departedHolder ? [] : departed)).map(\.location)
    }

    func fetch(_ fetches: [ShardFetch], isPatient: Bool) -> [Result<[UInt8], StepError>] {
        fetches.map { fetch in
            Result { () throws(StepError) in
                try reach(fetch.server, isPatient: isPatient).shardHost.read(fetch.read)
            }
        }
    }

    func send(_ upload: ShardUpload, to address: PeerAddress) throws(StepError) -> any ShardSink {
        Stream(try reach(address).shardHost.receive(upload), to: address, over: self)
    }

    /// A stream that can break before the shard is finished, and before that is confirmed.
    private final class Stream: ShardSink {
        private let sink: any ShardSink
        private let address: PeerAddress
        private let network: ShardNetwork

        init(_ sink: any ShardSink, to address: PeerAddress, over network: ShardNetwork) {
            self.sink = sink
            self.address = address
            self.network = network
        }

        func append(_ pages: [UInt8]) throws(StepError) { try sink.append(pages) }

        func finish(_ encoding: Encoding) throws(StepError) {
            _ = try network.reach(address)
            try sink.finish(encoding)
            _ = try network.reach(address)
        }

        func cancel() { sink.cancel() }
    }
}

extension Server {
    fileprivate var shardHost: ShardHost {
        get throws(StepError) {
            guard let shards else { throw StepError(.unreachable, "killed") }
            return shards
        }
    }

    func handle(
        _ operation: ShardOperation, _ permit: Permit, _ respond: @escaping Completion<CallResult>
    ) {
        let delay = diskTime + (world.chance(10) ? world.pick(1...800) * millisecond : 0)
        after(delay, orElse: { respond(.failure(StepError(.cancelled, "killed"))) }) { [self] in
            let result = Result { () throws(StepError) in
                var result = CallResult()
                result.shards = try perform(operation, permit)
                return result
            }
            world.tell("\(name): \(operation.text): \(result.map { _ in })")
            respond(result)
        }
    }

    private func perform(_ sent: ShardOperation, _ permit: Permit) throws(StepError) -> ShardReply {
        let operation = world.planted(sent, at: self)
        if operation.findsObjects {
            return world.plant == .allMembersFind ? ShardReply() : try shardHost.perform(operation)
        }
        if let seaweedFS, seaweedFS.handles(operation) {
            let takeover = world.takeovers[operation.volume]
            if case .remove = operation { takeover?.checkRemoval(by: self, permit) }
            guard case .extract(let extraction) = operation else {
                return try seaweedFS.perform(operation)
            }
            takeover?.noteExtraction(from: extraction.sources, isForced: extraction.acceptsLoss)
            let reply = try seaweedFS.perform(operation)
            takeover?.checkExtraction(on: self)
            return reply
        }
        guard case .verify(let id) = operation else {
            defer { world.shards.checkChange(of: operation.volume, by: self, permit) }
            return try shardHost.perform(operation)
        }
        var reply = try shardHost.perform(operation)
        if reply.shards.first?.isDamaged == false {
            world.shards.checkDurability(of: id, on: machine)
        }
        reply.shards = reply.shards.map(world.planted)
        return reply
    }
}

extension ShardOperation {
    var volume: VolumeID {
        switch self {
        case .write(let write): write.volume.id
        case .extract(let extraction): extraction.volume.id
        case .freeze(let name, _): name.id
        case .findObjects(let id, _, _, _), .describeUpload(let id, _, _): id
        case .verify(let id), .remove(let id, _), .locate(let id): id.volume
        }
    }

    var text: String {
        switch self {
        case .write(let write):
            "write \(write.targets.map { "\($0.number)@\($0.server.host)" }) of volume \(volume) "
                + "(\(write.encoding.id.short))"
        case .extract(let extraction): "extract volume \(volume) (\(extraction.encoding.id.short))"
        case .freeze(_, let label): "seal volume \(volume) as \(label.short)"
        case .verify(let id): "verify \(id)"
        case .describeUpload(_, let encoding, _):
            "describe volume \(volume) as \(encoding.id.short)"
        case .findObjects(_, let encoding, _, _):
            "find the objects of volume \(volume) (\(encoding.id.short))"
        case .remove(let id, _): "remove \(id)"
        case .locate(let id): "locate the shards of volume \(volume) (\(id.encoding.short))"
        }
    }
}
