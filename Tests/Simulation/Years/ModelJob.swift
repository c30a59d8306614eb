import Shards
import Allocation
import Model
import ReplicaControl

@testable import Cluster
@testable import Master

/// Applies the steps of a real job to sizes and to the catalog.
///
/// The cluster simulator checks how the steps keep files safe. Here they take space and free it,
/// and fail where a server would refuse them for lack of space.
final class ModelJob {
    let job: Job
    private unowned let cluster: ModelCluster
    private var steps: [Step]
    /// The Unix second after which the servers keep deleted files.
    private let cutoff: UInt64?
    /// Why the job must not drop the others, as judged when it began.
    private let objection: Violation?
    private var written: Encoding?
    /// The space that the current step has taken for its copies, before it switches to them.
    private var copies: [(disk: ModelDisk, bytes: UInt64)] = []
    private var waitingSince: UInt64?
    private(set) var hasEnded = false
    private(set) var hasClaimed: Bool

    init(_ job: Job, in cluster: ModelCluster) {
        self.job = job
        self.cluster = cluster
        steps = job.steps
        hasClaimed = !job.claims.isEmpty
        cutoff = cluster.plant == .deletesUndated ? nil : job.undoCutoff
        objection = JobWatch.objection(to: job, keepingDeletesAfter: cutoff, in: cluster)
    }

    private var id: VolumeID { job.volume }
    private var volume: ModelVolume? { cluster.volumes[id] }
    private var replicas: [ModelReplica] { volume?.replicas ?? [] }

    /// Whether the job holds space that it will give back: a copy, or a decoded replica.
    var isBorrowing: Bool { !copies.isEmpty || [.vacuum, .tier].contains(job.kind) }

    /// Runs steps until one holds space for a copy; returns `false` if the first has to wait.
    func advanceToCopy() -> Bool {
        guard advance() else { return false }
        while !hasEnded, copies.isEmpty, advance() {}
        return true
    }

    /// Runs the next step, or ends the job; returns `false` if the step has to wait.
    private func advance() -> Bool {
        var failure: StepError?
        do {
            if let step = steps.first {
                guard try perform(step) else { return false }
                cluster.sendHeartbeats()
            }
            guard steps.isEmpty else { return true }
        } catch {
            failure = error
        }
        releaseCopies()
        cluster.sendHeartbeats()
        cluster.withScheduler { $0.finish(job, failure, $2) }
        hasEnded = true
        guard !job.kind.isControl else { return true }
        cluster.events["\(job.kind)\(failure == nil ? "" : " failed")", default: 0] += 1
        if cluster.tells { print("  \(job.kind) of \(id): \(failure?.description ?? "done")") }
        return true
    }

    private func perform(_ step: Step) throws(StepError) -> Bool {
        switch step {
        case .record(let change):
            guard cluster.commit(change) == .applied else { throw StepError(.stale, "conflict") }
            activateMembers()
        case .create(let servers, _, _): try create(on: servers)
        case .copy(let key, let type): try copy(to: cluster.server(key), diskType: type)
        case .moveToDirectory(let old, let new): try move(from: old, to: new)
        case .reconfigure where job.kind == .replication && cluster.plant == .namesKeepSetting:
            throw StepError(.refused, "the names keep their setting")
        case .reconfigure(let change): reconfigure(change)
        case .notify(let notices):
            for (directory, notice) in notices {
                replica(in: directory)?.change { $0.status.standby = notice.id }
            }
        case .remove(let directory, _): remove(directory)
        case .compact(let threshold):
            guard hasGarbage(above: threshold) else { break }
            guard try rewrite(replicas, onto: nil) else { return true }
        case .erasure(.rebase(let directory, let target)):
            let members = [replica(in: directory)].compactMap(\.self)
            guard try rewrite(members, onto: base(target)) else { return true }
        case .erasure(let step): try perform(step)
        case .plan(let goal): return try plan(goal)
        case .catchUp, .prepare, .heal, .audit, .compare, .verify, .configure, .pause:
            break
        }
        steps.removeFirst()
        return true
    }

    private func plan(_ goal: Goal) throws(StepError) -> Bool {
        if case .vacuum(let threshold) = goal, !hasGarbage(above: threshold) {
            steps.removeFirst()
            return true
        }
        switch cluster.withScheduler({ $0.startPart(toward: goal, of: id, $1, $2) }) {
        case .success(let part):
            steps = (part?.steps ?? []) + steps.dropFirst()
            waitingSince = nil
            hasClaimed = hasClaimed || part?.claims.isEmpty == false
            return true
        case .failure(let obstacle):
            let since = waitingSince ?? cluster.now
            guard obstacle.kind == .busy, cluster.now < since + 60 else {
                throw StepError(.refused, obstacle.description)
            }
            waitingSince = since
            return false
        }
    }

    // MARK: Replicas

    private func replica(in directory: DirectoryID) -> ModelReplica? {
        replicas.first { $0.disk.id == directory }
    }

    private func hasGarbage(above threshold: Double) -> Bool {
        cluster.master.topology.replicas(of: id).contains { $0.reclaimableShare > threshold }
    }

    private func update(_ edit: (inout VolumeRow) -> Void) {
        guard var row = cluster.master.topology.catalog[id] else { return }
        edit(&row)
        cluster.commit(.put(row))
        activateMembers()
    }

    /// Gives the members the state that a reconfiguration leaves.
    private func activateMembers() {
        let catalog = cluster.master.topology.catalog
        guard let row = catalog[id] else { return }
        for replica in replicas where row[replica.disk.id] == .member {
            replica.change { replica in
                replica.status.phase = row.mode == .single ? .single : .active
                replica.status.epoch = row.memberEpoch
                replica.status.isWitness = true
                replica.status.goal = row.encodings.goal
                replica.status.standby = 0
                replica.replication = row.replication
            }
        }
    }

    private func addReplica(on server: ModelServer, diskType: String, like source: ModelReplica?)
        throws(StepError) -> ModelReplica
    {
        guard let volume,
            let disk = server.disk(
                ofType: diskType, for: source?.diskBytes ?? 0,
                needsSlot: source?.isThin != true && !volume.holdsNames)
        else { throw StepError(.failed, "\(server.url) has no room for a replica") }
        let replica = ModelReplica(of: volume, on: disk, openID: cluster.newID())
        disk.replicas[id] = replica
        volume.replicas += [replica]
        replica.change { replica in
            guard let source else { return }
            replica.records = source.records
            replica.tombstones = source.tombstones
            replica.expired = source.expired
            replica.deleteLog = source.deleteLog
            replica.revision = source.revision
            replica.status.base = source.status.base
            replica.formerSize = source.formerSize
        }
        return replica
    }

    private func create(on keys: [ServerKey]) throws(StepError) {
        var members: [DirectoryID] = []
        for key in keys {
            members.append(
                try addReplica(on: cluster.server(key), diskType: job.diskType, like: nil).disk.id)
        }
        update {
            $0.completeCreation(members: members, among: $0.directories(.joining), canFence: true)
        }
    }

    private func copy(to server: ModelServer, diskType: String) throws(StepError) {
        let copy = try addReplica(on: server, diskType: diskType, like: replicas.first)
        update { $0.expectCopy(in: [copy.disk.id]) }
    }

    private func move(from old: DirectoryID, to new: DirectoryID) throws(StepError) {
        guard let replica = replica(in: old),
            let disk = cluster.disks.first(where: { $0.id == new }),
            disk.space.usable >= replica.diskBytes,
            replica.isThin || replica.volume.holdsNames || disk.freeSlots > 0
        else { throw StepError(.failed, "the other disk has no room") }
        replica.disk.replicas[id] = nil
        disk.replicas[id] = replica
        replica.change { $0.disk = disk }
        update { row in
            row.followMove(from: old, to: new)
            if row.mode == .epochs { row.endEpoch() }
        }
    }

    private func reconfigure(_ change: MemberChange) {
        let added = change.add.flatMap { cluster.server($0).replica(of: id)?.disk.id }
        update { [now = cluster.now] row in
            let members =
                row.members.filter { !change.drop.contains($0) } + [added].compactMap(\.self)
            switch change.transition {
            case .toEncoded: row.encodings.plainReplication = row.replication
            case .toPlain:
                row.encodings.plainReplication = nil
                row.encodings.decodedAt = now
            case nil: break
            }
            row.encodings.retire(change.retire)
            row.beginEpoch()
            let isSingle = members.count == 1 && (change.replication ?? row.replication).copies == 1
            row.commitMembers(
                members, unproven: [], absorbed: [], mode: isSingle ? .single : .epochs,
                replication: change.replication)
        }
    }

    private func remove(_ directory: DirectoryID) {
        guard let replica = replica(in: directory) else { return }
        cluster.remove(replica)
        guard let row = cluster.master.topology.catalog[id] else { return }
        if row.stage != .deleted, row.members == [directory] {
            cluster.commit(.drop(id, revision: row.revision))
        } else {
            update { $0.retire(directory) }
        }
    }

    /// Writes the copies of a compaction or a rebase, and switches to them at the next call.
    ///
    /// Other jobs run in between, and so meet the space that the copies take.
    private func rewrite(_ members: [ModelReplica], onto base: Encoding?) throws(StepError) -> Bool
    {
        guard copies.isEmpty, let volume, !members.isEmpty else {
            releaseCopies()
            if let objection { cluster.watch.report(objection) }
            for member in members { member.rewrite(onto: base, keepingDeletesAfter: cutoff) }
            return true
        }
        let perFile =
            ModelReplica.indexBytes + (base == nil ? volume.users.fileSize : ModelReplica.rowBytes)
        for member in members {
            let isIdle = base == nil && !member.isThin && member.records == volume.liveFiles
            let files = volume.liveFiles + volume.files(deletedAfter: cutoff)
            let bytes = isIdle ? 0 : files * perFile
            guard member.disk.space.free >= bytes else {
                throw StepError(.failed, "\(member.disk.name) has no room to rewrite a replica")
            }
            // A server does not ask for the reserve again while a compaction is using it.
            member.disk.temporaryBytes += bytes
            copies.append((member.disk, bytes))
        }
        return false
    }

    private func releaseCopies() {
        for (disk, bytes) in exchange(&copies, with: []) { disk.temporaryBytes -= bytes }
    }

    // MARK: Shards

    private func base(_ target: ErasureStep.Target) -> Encoding? {
        switch target {
        case .full: nil
        case .written: written
        case .existing(let encoding):
            cluster.master.topology.catalog[id]?.encodings[encoding]?.encoding
        }
    }

    private func perform(_ step: ErasureStep) throws(StepError) {
        switch step {
        case .write(let source, let ratio, _, let targets):
            var encoding = Encoding(id: cluster.newID(), ratio: ratio, startedAt: cluster.now)
            update { $0.encodings.list(encoding, isReady: false) }
            encoding.baseSize = replica(in: source)?.size ?? 8
            encoding.blockSize = 4096
            encoding.pageSize = 4096
            encoding.checksums = Array(repeating: 1, count: ratio.total)
            written = encoding
            try write(encoding, to: targets)
        case .upload(let source):
            var encoding = Encoding(id: cluster.newID(), ratio: nil, startedAt: cluster.now)
            update { $0.encodings.list(encoding, isReady: false) }
            encoding.baseSize = replica(in: source)?.size ?? 8
            encoding.pageSize = 16 << 20
            encoding.checksums = [1]
            written = encoding
        case .findObjects, .findUpload: break
        case .confirm: update { row in written.map { row.encodings.list($0, isReady: true) } }
        case .rebuild(let encoding, let targets):
            if let encoding = base(.existing(encoding)) { try write(encoding, to: targets) }
        case .removeCopy(let shard, let server, _):
            for disk in cluster.server(server).disks { disk.shards[shard] = nil }
        case .removeRetired:
            let set = ReplicaSet(includingShards: id, in: cluster.master.topology)
            for shard in set?.obsoleteShards(nil) ?? [] {
                for disk in cluster.server(shard.server.key).disks {
                    disk.shards[shard.status.id] = nil
                }
            }
        case .verify, .scrub: break
        case .rebase, .removeUnlisted, .freeze, .extract: preconditionFailure("unexpected \(step)")
        }
    }

    private func write(_ encoding: Encoding, to targets: [ShardTarget]) throws(StepError) {
        for target in targets {
            var shard = ShardStatus(
                ShardID(volume: id, encoding: encoding.id, number: target.location.number))
            shard.collection = job.collection
            shard.ratio = encoding.ratio
            shard.checksum = 1
            shard.size = encoding.shardSize + encoding.shardSize / 1000
            shard.nonce = cluster.newID()
            func rank(_ disk: ModelDisk) -> (Int, Int, Int64) {
                let space = disk.space
                let held = disk.shards.keys.count { $0.encoding == encoding.id }
                let offered = ShardRoom(
                    usableBytes: space.usable, scarceBytes: space.usable - space.headroom,
                    reserve: space.reserve)
                let crowding = offered.crowding(
                    bytesLeft: space.usable - min(space.usable, shard.size),
                    shardBytes: UInt64(held + 1) * shard.size)
                return (
                    isReplacing(shard, on: disk) ? 0 : crowding, held,
                    -Int64(room(on: disk, for: shard))
                )
            }
            let type = cluster.master.topology.catalog[id]?.diskType
            let disks = cluster.server(target.server).disks.filter {
                $0.hardware.type == type && room(on: $0, for: shard) >= shard.size
            }
            guard let disk = disks.min(by: { rank($0) < rank($1) }) else {
                throw StepError(.failed, "no room for \(shard.id)")
            }
            shard.diskID = UInt32(disk.number)
            disk.shards[shard.id] = shard
        }
    }

    private func room(on disk: ModelDisk, for shard: ShardStatus) -> UInt64 {
        isReplacing(shard, on: disk) ? disk.space.free : disk.space.usable
    }

    private func isReplacing(_ shard: ShardStatus, on disk: ModelDisk) -> Bool {
        let replaces = disk.shards.keys.contains {
            $0.volume == id && $0.encoding != shard.id.encoding
        }
        return replaces && cluster.plant != .reserveForReplicasOnly
    }
}

extension ModelCluster {
    /// Deletes a replica from its server, and the volume with its last one.
    func remove(_ replica: ModelReplica) {
        let volume = replica.volume
        replica.change { $0.disk.replicas[volume.id] = nil }
        volume.replicas.removeAll { $0 === replica }
        volume.noteRewrite()
        if volume.replicas.isEmpty { volumes[volume.id] = nil }
    }
}
