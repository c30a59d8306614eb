import Allocation
import Erasure
import Model
import Platform
import ReplicaControl
import Locks

@testable import Cluster
@testable import DiskSupport
@testable import Needles
@testable import Shards

/// A volume that SeaweedFS has erasure-coded: its files, its clients, and the check of its conversion.
final class Takeover {
    private static let ratio = ShardRatio.standard

    private unowned let world: World
    let id: VolumeID
    /// The last acknowledged change of each key.
    private var acknowledged: [Operation] = []
    private var shards: [[UInt8]] = []
    /// The range of each key's record in the data file.
    private var records: [Range<Int>] = []
    /// The keys that a failed request may have deleted.
    private var attempted: Set<Int> = []
    /// What the first conversion has built.
    private var converted: [Content]?
    /// The number of faults in the shards, which have only their parity to show damage.
    var faults = 0
    /// Whether an operator has had the shards deleted.
    private var isGivenUp = false
    /// The sources of the running conversion, if it is forced.
    private var forcedSources: [ShardLocation]?
    /// The changes that a conversion was excused from having.
    private var excused: Set<Int> = []

    /// Spreads the shards over all servers, which restart for that; only the last knows of a delete.
    init?(in world: World) {
        let servers = world.machines.compactMap(\.server).filter(\.isAlive)
        guard let last = servers.last else { return nil }
        self.world = world
        id = world.oracle.addVolume(ttl: .none)
        acknowledged = (0..<History.keyCount).map { change($0, isDelete: false, on: last) }
        guard let (data, index) = try? plainFiles(on: last) else {
            preconditionFailure("cannot write a volume to an empty disk")
        }
        acknowledged[1] = change(1, isDelete: true, on: last)
        shards = Takeover.split(data)
        let settings =
            #"{"version":3,"ecShardConfig":{"dataShards":10,"parityShards":4,"#
            + #""blockSize":"\#(shards[0].count)","encodeTsNs":"1"}}"#
        for (position, machine) in servers.map(\.machine).enumerated() {
            var files = ["ecx": index, "vif": Array(settings.utf8)]
            let numbers = shards.indices.filter { $0 % servers.count == position }
            for number in numbers { files[Takeover.suffix(number)] = shards[number] }
            if machine === last.machine { files["ecj"] = Takeover.journalEntry(1) }
            machine.stop()
            machine.editNames { names in
                for (suffix, bytes) in files {
                    names["/disk0/\(id).\(suffix)"] = Inode(durable: bytes)
                }
            }
            machine.start()
        }
    }

    private static func suffix(_ number: Int) -> String { "ec\(number / 10)\(number % 10)" }

    private static func journalEntry(_ key: Int) -> [UInt8] {
        [0, 0, 0, 0, 0, 0, 0, UInt8(key + 1)]
    }

    private static func split(_ data: [UInt8]) -> [[UInt8]] {
        let size = (data.count + ratio.data - 1) / ratio.data
        let padded = data + Array(repeating: 0, count: size * ratio.total - data.count)
        var shards = (0..<ratio.total).map { Array(padded[$0 * size..<($0 + 1) * size]) }
        ShardCodec.shared(ratio).compute(
            Array(ratio.data..<ratio.total), from: Array(0..<ratio.data), in: &shards)
        return shards
    }

    private func change(_ key: Int, isDelete: Bool, on server: Server) -> Operation {
        let operation = world.oracle.begin(id, key: key, isDelete: isDelete, on: server)
        operation.hasEffect = true
        world.oracle.end(operation)
        return operation
    }

    private func plainFiles(on server: Server) throws -> (data: [UInt8], index: [UInt8]) {
        let paths = VolumePaths(
            directory: "/plain", indexDirectory: world.makeDirectory(),
            name: VolumeName(collection: "", id: id))
        let volume = try Volume.create(
            paths: paths, environment: server.engine(on: SimulatedDisk()), diskID: 0, diskType: "",
            replication: .single, ttl: .none, preallocate: 0)
        defer { volume.release() }
        for file in acknowledged {
            let start = volume.state.withLock { $0.end }
            volume.write(NeedleKey(file.key + 1), cookie: Oracle.cookie, file.content) { _ in }
            records.append(Int(start)..<Int(volume.state.withLock { $0.end }))
        }
        let image = try VolumeImage(volume)
        return (image.data, image.index)
    }

    /// The shards on all disks, frozen or not.
    var files: [ShardCensus.File] {
        var files: [ShardCensus.File] = []
        for machine in world.machines {
            let names = machine.disk.state.withLock { $0.names }
            for number in 0..<Takeover.ratio.total {
                for path in machine.directories.map({
                    "\($0.path)/\(id).\(Takeover.suffix(number))"
                }) {
                    guard let inode = names[path] else { continue }
                    let shard = ShardID(volume: id, encoding: 0, number: number)
                    files.append(.init(machine: machine, path: path, id: shard, inode: inode))
                }
            }
        }
        return files
    }

    /// Whether status asks for a conversion.
    var isUnconverted: Bool {
        guard let leader = world.leader else { return false }
        return ReplicaSet(id, in: leader.map)?.row.mayBeginConversion != false
            && !leader.map.unconvertedHolders(of: id).isEmpty
    }

    /// Whether shards remain to be converted or removed.
    ///
    /// Unfrozen shards stay beside replicas that the catalog does not know to come from them.
    var hasWorkLeft: Bool {
        let row = world.register.catalog[id]
        let isUnrelated = row.map { $0.stage == .established && !$0.encodings.wasConverted } == true
        return files.contains { file in
            !isUnrelated
                || file.machine.server?.seaweedFS?.frozenShards.contains { $0.id.volume == id }
                    != false
        }
    }

    /// Sends a delete to a holder, and returns whether it was acknowledged.
    @discardableResult
    func delete(_ key: Int, on machine: Machine) -> Bool {
        guard let server = machine.server, server.isAlive,
            let volume = server.seaweedFS?.volume(id),
            let deletion = try? volume.prepareDelete(NeedleKey(key + 1))
        else { return false }
        let operation = change(key, isDelete: true, on: server)
        attempted.insert(key)
        guard (try? volume.delete(deletion)) != nil, server.isAlive else { return false }
        world.tell("\(server.name): \(operation.text) is in SeaweedFS's journals")
        world.coverage.count("deletes in SeaweedFS's shards")
        acknowledged[key] = operation
        // A restored disk can undo a conversion, and the next one reads this delete.
        if !world.machines.contains(where: { $0.has(id) }) { converted = nil }
        converted.map(check)
        return true
    }

    /// Prepares for a conversion; a forced one may have no spare parity left to show damage.
    ///
    /// Nothing could then detect a changed cookie or flag, so the damage is undone.
    func noteExtraction(from sources: [ShardLocation], isForced: Bool) {
        forcedSources = isForced ? sources : nil
        // It takes two spare shards to locate each damaged one.
        guard isForced, Set(usableFiles.map(\.id.number)).count < Takeover.ratio.data + 2 * faults
        else { return }
        for file in files {
            for (place, byte) in file.inode.content.enumerated()
            where byte != shards[file.id.number][place] {
                file.inode.rot(at: place)
            }
        }
    }

    /// Whether only shards without an index are left, from which nothing can be converted.
    var hasLostIndex: Bool {
        world.register.catalog[id]?.stage == .converting
            && !world.machines.contains { $0.has(id) || $0.server?.seaweedFS?.volume(id) != nil }
    }

    /// Checks the replica that a conversion has built.
    func checkExtraction(on server: Server) {
        guard let contents = server.contents(id) else { return }
        check(contents)
        converted = converted ?? contents
        world.coverage.count("conversions")
    }

    private func check(_ contents: [Content]) {
        for (key, change) in acknowledged.enumerated()
        where contents[key] != (change.isDelete ? .absent : .file(change.number))
            && !(contents[key] == .absent && attempted.contains(key))
            && !excused.contains(change.number)
        {
            guard let excuse = excuse(for: contents[key], insteadOf: change) else {
                return world.fail(2, "a conversion has \(contents[key]) instead of \(change.text)")
            }
            world.apply(excuse, toKey: key, of: id)
            excused.insert(change.number)
        }
    }

    private func excuse(for content: Content, insteadOf change: Operation) -> Excuse? {
        guard change.isDelete else {
            // Even a forced conversion has to record a file that it cannot read as lost.
            return content == .damaged && isBeyondParity(change.key) ? .damagedShards : nil
        }
        let isKnown = usableFiles.contains { file in
            let journal = file.machine.disk.content(file.path.dropLast(2) + "j") ?? []
            return journal.firstRange(of: Takeover.journalEntry(change.key)) != nil
        }
        return isKnown ? nil : .lostJournal
    }

    /// Whether a part of a file's record is unreadable, and too little parity is left to restore it.
    private func isBeyondParity(_ key: Int) -> Bool {
        let files = usableFiles
        let size = shards[0].count
        let present = Set(files.map(\.id.number))
        return Dictionary(grouping: records[key]) { $0 / size }.contains { shard, offsets in
            let damaged = files.filter { file in
                let bytes = file.inode.content
                return offsets.contains { bytes[$0 % size] != shards[file.id.number][$0 % size] }
            }
            // It takes two spare shards to locate each damaged one.
            return present.count < Takeover.ratio.data + 2 * damaged.count
                && (!present.contains(shard) || !damaged.isEmpty)
        }
    }

    /// The shards that a conversion has to read: all, unless it is forced to do without some.
    private var usableFiles: [ShardCensus.File] {
        files.filter {
            forcedSources?.contains(ShardLocation(number: $0.id.number, server: $0.machine.address))
                ?? true
        }
    }

    /// Hands the acknowledged changes to the ledger once a member has them.
    func noteCommit(_ row: VolumeRow) {
        guard let machine = row.members.first.flatMap(world.machine(with:)),
            let contents = machine.server?.contents(id),
            world.oracle.volumes[id]?.isPublished == false
        else { return }
        world.oracle.volumes[id]?.isPublished = true
        for change in acknowledged
        where contents[change.key] == (change.isDelete ? .absent : .file(change.number)) {
            change.disks = [machine.diskNumber]
            world.losses.ledger.acknowledge(change)
        }
    }

    func checkRemoval(by server: Server, _ permit: Permit) {
        isGivenUp = isGivenUp || permit.isForced
        guard !isGivenUp, world.oracle.volumes[id]?.isPublished == false else { return }
        world.fail(3, "\(server.name) deletes SeaweedFS's shards of volume \(id) without a member")
    }
}

extension ShardNetwork: UnconvertedEnvironment {
    func hasReplica(of id: VolumeID) -> Bool { server.machine.has(id) }
    var clockCorrections: [TrustedTime.Correction] { [] }

    func servers(of id: VolumeID) throws(StepError) -> [PeerAddress] {
        let leader = try reachLeader()
        if let row = ReplicaSet(id, in: leader.map)?.row, row.stage != .converting,
            !row.mayBeginConversion
        {
            return world.lookup(id).map(\.address)
        }
        return leader.map.unconvertedHolders(of: id).map(\.server.address)
    }

    func unconvertedLocations(of id: VolumeID) throws(StepError) -> [ShardLocation] {
        try reachLeader().map.unconvertedHolders(of: id).flatMap { holder in
            (0..<ShardRatio.totalLimit).filter { holder.numbers >> $0 & 1 == 1 }
                .map { ShardLocation(number: $0, server: holder.server.address) }
        }
    }

    func send(_ calls: [UnconvertedCall], isPatient: Bool) -> [Result<UnconvertedReply, StepError>]
    {
        calls.map { call in
            Result { () throws(StepError) in
                guard let host = try reach(call.server, isPatient: isPatient).seaweedFS else {
                    throw StepError(.unreachable, "killed")
                }
                if world.plant == .journals, case .journal = call.request.query {
                    return UnconvertedReply()
                }
                return try host.answer(call.request)
            }
        }
    }
}
