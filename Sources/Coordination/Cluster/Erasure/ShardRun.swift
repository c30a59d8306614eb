import Allocation
import Model
import ReplicaControl

/// Executes the steps that rebuild, verify and delete shards.
struct ShardRun: Sendable {
    let job: JobRun

    private var id: VolumeID { job.id }

    init(_ job: JobRun) { self.job = job }

    /// Sends an operation, and shows its progress in the job.
    @discardableResult
    func perform(_ operation: ShardOperation, on server: ConnectedServer) async throws(StepError)
        -> ShardReply
    {
        switch operation {
        case .write, .extract:
            var size: UInt64 = 0
            job.updateJob {
                $0.copied = 0
                size = $0.bytes
            }
            return try await job.call(.shards(operation), on: server) { [job, total = size] bytes in
                job.updateJob {
                    $0.copied = bytes
                    $0.bytes = max($0.bytes, bytes)
                }
                job.report(bytes, of: total, on: server.key)
            }.shards
        default: return try await job.call(.shards(operation), on: server).shards
        }
    }

    func readyShards(_ encoding: EncodingID, in set: ReplicaSet) throws(StepError) -> ShardSet {
        ShardSet(try BaseRun(job).ready(encoding, in: set).encoding, among: set.shards)
    }

    // MARK: Writing

    func rebuild(_ encoding: EncodingID, on targets: [ShardTarget]) async throws(StepError) {
        let set = try job.currentReplicas()
        let before = try readyShards(encoding, in: set)
        guard let worker = targets.first?.server else { return }
        let write = ShardWrite(
            volume: set.name, diskType: set.row.diskType, encoding: before.encoding,
            source: .shards(before.sources.map(\.location)), targets: targets.map(\.location))
        do throws(StepError) {
            try await perform(.write(write), on: try job.server(worker))
        } catch {
            job.updateState { state in
                if targets.allSatisfy({ $0.server == worker }) { state.addFailedTarget(worker) }
                state.isBeyondRepair = error.kind == .refused
            }
            throw error
        }
        let nonces = before.copies.map(\.status.nonce)
        let isShown = try await job.environment.wait(within: JobRun.reportTimeout) { _, map, _ in
            let written = ShardSet(before.encoding, among: map.shards(of: id)).intact.filter {
                !nonces.contains($0.status.nonce) && !map.isDrained($0)
            }.map(\.location)
            return targets.allSatisfy { written.contains($0.location) } ? true : nil
        }
        guard isShown != nil else {
            throw StepError(.failed, "the new shards of volume \(id) were not reported")
        }
        try await announceShards(of: encoding)
    }

    /// Has the members look up the shards now, while there is a leader that can tell them.
    ///
    /// A member that fails finds them within minutes by itself.
    private func announceShards(of encoding: EncodingID) async throws(StepError) {
        let shard = ShardID(volume: id, encoding: encoding, number: 0)
        _ = await (try job.currentReplicas()).responsive.inParallel { member throws(StepError) in
            try await perform(.locate(shard), on: member.server)
        }
    }

    // MARK: Verifying

    /// Has the holders read these copies, and returns the copies with their new status.
    private func read(_ copies: [ObservedShard], of encoding: Encoding) async throws(StepError)
        -> [ObservedShard]
    {
        // A server reads one shard at a time, so that its disk does not seek between them.
        let results = await Set(copies.map(\.server.key)).sorted().inParallel {
            key throws(StepError) -> [ObservedShard] in
            var read: [ObservedShard] = []
            let own = copies.filter { $0.server.key == key }
            defer { job.updateJob { $0.stepProgress.end(on: key) } }
            for var copy in own {
                let part = (read.count, of: own.count)
                let reply = try await job.call(.shards(.verify(copy.status.id)), on: copy.server) {
                    job.report($0, of: encoding.baseSize, on: key, part: part)
                }.shards
                guard let status = reply.shards.first(where: { $0.id == copy.status.id }) else {
                    throw StepError(.failed, "\(copy.server.url) did not verify \(copy.status.id)")
                }
                copy.status = status
                read.append(copy)
            }
            return read
        }
        var read: [ObservedShard] = []
        for result in results { read += try result.get() }
        // Later steps take damage and nonces from heartbeats.
        let nonces = copies.map(\.status.nonce)
        try await job.awaitReport(within: .seconds(5)) { now in
            !now.shards.contains { nonces.contains($0.status.nonce) }
        }
        return read
    }

    /// Throws unless all shards but `spare` were read, and have the encoding's checksum.
    func requireIntact(_ encoding: Encoding, tolerating spare: Int = 0) async throws(StepError) {
        var shards = ShardSet(encoding, among: try job.currentReplicas().shards)
        if shards.lacking.count <= spare {
            shards = ShardSet(encoding, among: try await read(shards.intact, of: encoding))
        }
        guard shards.lacking.count > spare else { return }
        throw StepError(
            .failed, "volume \(id) has no intact copy of shard \(shards.lacking.listed())")
    }

    func scrub() async throws(StepError) {
        for base in try job.currentReplicas().shardSets {
            let found = ShardSet(
                base.encoding, among: try await read(base.copies, of: base.encoding))
            job.updateJob { $0.damagedShards += found.damaged.map(\.location) }
            guard !found.missing.isEmpty else { continue }
            job.updateJob { $0.remark = "no connected server has shard \(found.missing.listed())" }
        }
    }

    // MARK: Deleting

    func removeCopy(_ shard: ShardID, from server: ServerKey, keeping other: ServerKey)
        async throws(StepError)
    {
        // The nonce must be older than the verification. Another leader that keeps this copy
        // verifies it first, which makes the removal fail.
        let shards = try readyShards(shard.encoding, in: try job.currentReplicas())
        let copies = shards.copies.filter { $0.status.id == shard }
        let kept = try await read(copies.filter { $0.server.key == other }, of: shards.encoding)
        guard kept.contains(where: { $0.status.isIntact(in: shards.encoding) }) else {
            throw StepError(.failed, "the copy of \(shard) that was to stay is missing or damaged")
        }
        try await remove(copies.filter { $0.server.key == server })
    }

    func remove(_ copies: [ObservedShard]) async throws(StepError) {
        let results = await copies.inParallel { copy throws(StepError) in
            try await perform(.remove(copy.status.id, nonce: copy.status.nonce), on: copy.server)
        }
        for case .failure(let error) in results where error.kind != .notFound { throw error }
        _ = try await job.environment.wait(within: .seconds(5)) { _, map, _ in
            map.shards(of: id).contains { copies.contains(where: $0.isSameCopy) } ? nil : true
        }
    }
}
