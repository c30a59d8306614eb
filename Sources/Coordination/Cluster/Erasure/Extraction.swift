import Allocation
import Model
import ReplicaControl

/// Executes the steps that ``ExtractionPlanner`` plans, which build a full replica from shards
/// alone.
///
/// A conversion does this with SeaweedFS's shards, which it first freezes. A salvage does it with
/// weed's own shards, when no replica of the volume is left.
struct Extraction {
    let job: JobRun

    private var id: VolumeID { job.id }

    init(_ job: JobRun) { self.job = job }

    // MARK: Freezing

    /// Freezes SeaweedFS's shards on these servers, and returns them.
    ///
    /// If the job `converts`, the catalog first records that the conversion has begun.
    func freeze(on keys: [ServerKey], converts: Bool) async throws(StepError) -> [ObservedShard] {
        let set = try job.currentShards()
        var encoding = job.environment.newEncoding(.standard)
        encoding.kind = .seaweedFS
        if converts, let listed = set.frozenEncoding {
            encoding = listed
        } else if converts {
            guard set.row.mayBeginConversion || set.row.stage == .converting else { throw changed }
            var row = set.row
            row.beginConversion(from: encoding)
            try await job.record(.put(row))
        }
        let label = encoding.id
        let results = await keys.inParallel { [job] key throws(StepError) -> [ObservedShard] in
            let server = try job.server(key)
            guard let directory = server.directories.first?.id else {
                throw StepError(.unreachable, "all disks of \(server.url) have failed")
            }
            return try await ShardRun(job).perform(.freeze(set.name, as: label), on: server).shards
                .map {
                    ObservedShard(server: server, directory: directory, status: $0)
                }
        }
        var frozen: [ObservedShard] = []
        for result in results { frozen += try result.get() }
        _ = try await job.environment.wait(within: JobRun.reportTimeout) { _, map, _ in
            map.shards(of: id).count { $0.encoding == label } >= frozen.count ? true : nil
        }
        return frozen
    }

    private var changed: StepError {
        StepError(.stale, "volume \(id) changed meanwhile: try again")
    }

    // MARK: Extracting

    /// Builds the replica on a server, and records it in the catalog.
    func run(on key: ServerKey, acceptsLoss: Bool) async throws(StepError) {
        let set = try job.currentShards()
        let target = try job.server(key)
        guard set.members.isEmpty else { throw changed }
        guard var encoding = set.frozenEncoding else { return try await salvage(set, on: target) }
        let ratio = try job.environment.withState { _, map, _ in
            map.unconvertedHolders(of: id).ratio
        }
        encoding.ratio = ratio
        guard acceptsLoss || Set(job.frozen.map(\.number)).count >= ratio.total else {
            throw StepError(.failed, "not all shards of volume \(id) could be frozen")
        }
        if set.replica(on: key).flatMap({ set.row[$0.directory] }) == nil {
            try await job.update { row throws(StepError) in
                guard row.stage == .converting else { throw changed }
                row.expectCopy(in: target.directories.map(\.id))
            }
            try await build(encoding, from: job.frozen, set, on: target, acceptsLoss: acceptsLoss)
        }
        try await commitConversion(on: target)
    }

    /// Has the target write a replica from the shards, and notes in the job what was lost.
    private func build(
        _ encoding: Encoding, from shards: [ObservedShard], _ set: ReplicaSet,
        on target: ConnectedServer, acceptsLoss: Bool
    ) async throws(StepError) {
        let extraction = ShardExtraction(
            volume: set.name, diskType: set.row.diskType, encoding: encoding,
            sources: shards.map(\.location), acceptsLoss: acceptsLoss)
        do throws(StepError) {
            let reply = try await ShardRun(job).perform(.extract(extraction), on: target)
            job.reportLoss(of: reply.lostFiles, on: target)
        } catch {
            job.updateState { state in
                state.addFailedTarget(target.key)
                state.isBeyondRepair = error.kind == .refused
            }
            throw error
        }
        var hasExpired = false
        let status = try await job.environment.wait(within: JobRun.reportTimeout) { _, map, _ in
            if map.absence(of: id, on: target.key) == .expired { hasExpired = true }
            return map.replicas(of: id).first { $0.server.key == target.key }?.status
        }
        if status == nil, hasExpired, set.hasOnlyShards {
            job.updateState { $0.expiredEncodings.formUnion(set.salvageableEncodings) }
            throw StepError(
                .refused,
                "the files in the shards of volume \(id) have expired: see weed cluster status")
        }
        guard status?.isIncomplete == true else { return }
        let loss =
            "an unknown number of files is lost; restore the volume, or accept the loss with "
            + "`weed volume mark -writable \(id)` to serve all that are left"
        job.updateJob { $0.remark += $0.remark.isEmpty ? loss : "; \(loss)" }
    }

    /// Makes the new replica the volume's member, which ends the conversion in the catalog.
    private func commitConversion(on target: ConnectedServer) async throws(StepError) {
        let replica = try job.currentReplicas().require(on: target.key)
        let others = try job.environment.withState { _, map, _ in
            map.connectedServers.filter {
                $0.key != target.key && $0.isWeed && !map.isDrained($0)
            }.map(\.location)
        }
        // The shards survived the loss of a server, so a single replica must not replace them.
        let original = replica.info.replication
        let replication = original.raised(to: 2, members: [target.location], others: others).first
        try await job.update { row throws(StepError) in
            guard row.stage == .converting else { throw changed }
            row.ttl = replica.info.ttl
            row.completeConversion(
                member: replica.directory, among: target.directories.map(\.id),
                replication: replication ?? original)
        }
    }

    /// Builds a replica from the best of weed's own shards, whatever that loses, and accepts it.
    private func salvage(_ set: ReplicaSet, on target: ConnectedServer) async throws(StepError) {
        guard set.hasOnlyShards || set.isLive else { throw changed }
        let shards = try await newestShards(of: set)
        if set.isLive {
            try await job.update { row throws(StepError) in
                guard row.revision == set.row.revision else { throw changed }
                row.beginSalvage()
            }
        }
        try await build(shards.encoding, from: shards.sources, set, on: target, acceptsLoss: true)
        let now = try job.currentReplicas()
        let replica = try now.require(on: target.key)
        // A volume without a row is adopted like any other.
        guard set.isLive else { return }
        try await job.update { row throws(StepError) in
            guard row.stage != .deleted, now.members.allSatisfy({ $0.server.key == target.key })
            else { throw changed }
            row.accept(replica, as: row.encodings.plainReplication)
            row.encodings.plainReplication = nil
        }
    }

    /// Returns the newest encoding that can be read, or else the one with the most shards.
    private func newestShards(of set: ReplicaSet) async throws(StepError) -> ShardSet {
        var found: [ShardSet] = []
        for shard in set.salvageableShards
        where !found.contains(where: { $0.encoding.id == shard.encoding }) {
            var encoding = set.row.encodings[shard.encoding]?.encoding
            if encoding == nil {
                encoding = try await ShardRun(job).perform(
                    .verify(shard.status.id), on: shard.server
                )
                .encoding
            }
            if let encoding, encoding.isComplete, encoding.kind == .shards {
                found.append(ShardSet(encoding, among: set.shards))
            }
        }
        func rank(_ shards: ShardSet) -> (Int, UInt64) {
            (shards.isReadable ? .max : shards.readableCount, shards.encoding.startedAt)
        }
        guard let newest = found.max(by: { rank($0) < rank($1) }) else {
            throw StepError(.refused, "no shard of volume \(id) can be read")
        }
        return newest
    }
}

extension ReplicaSet {
    /// The encoding that stands for SeaweedFS's shards while they are being converted.
    fileprivate var frozenEncoding: Encoding? {
        row.stage == .converting ? row.encodings.listed.first?.encoding : nil
    }
}
