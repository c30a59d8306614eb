import ClusterClient
import Cluster
import Allocation
import BucketMessages
import Locks
import Log
import Model
import Platform
import ReplicaControl

/// Carries out the requests of S3 gateways on the leader.
struct BucketRequests {
    /// The number of volumes in which the leader looks for a bucket's marker.
    static let markerProbes = 8

    let core: MasterCore

    func reply(_ parameters: Parameters) async -> Reply {
        guard let request = LeaderRequest(parameters: { parameters[$0] }) else {
            return .error(400, "this route is for weed's S3 gateway")
        }
        var reply = LeaderReply()
        do {
            try await core.awaitCatalog()
            reply = try await perform(request)
            reply.time = core.clock.time.seconds
        } catch {
            reply.failure = error as? BucketError ?? BucketError(.unavailable, "\(error)")
        }
        return .json { $0.encode(reply) }
    }

    /// Returns the volumes that the primary has deleted, if this is its standby and S3 clients ask.
    ///
    /// The deletes of a bucket's objects may never have arrived, nor the end of its public access.
    private func withheldVolumes(from request: LeaderRequest) -> [VolumeID] {
        guard request.isForClients, case let state = core.newestCatalog.site.state,
            state.role == .standby
        else { return [] }
        return LeaderSite(core: core).note.valid(in: state).findings.deletedVolumes
    }

    private func read<R: Sendable>(
        for request: LeaderRequest? = nil, _ body: (BucketDirectory) throws -> R
    ) throws -> R {
        let withheld = request.map(withheldVolumes) ?? []
        let awaitsServers = request?.isForClients == true && LostMasters(core: core).awaitsServers
        return try core.shared.withLock { shared in
            Result {
                guard shared.leader?.term != nil else {
                    throw BucketError(.unavailable, Refusal.lostLeadership.text)
                }
                return try body(
                    BucketDirectory(
                        topology: shared.topology, isWarmingUp: shared.uploadDelay != nil,
                        withheld: withheld,
                        isFenced: request?.isForClients == true && shared.refusesReads,
                        awaitsLostServers: awaitsServers))
            }
        }.get()
    }

    private func perform(_ request: LeaderRequest) async throws -> LeaderReply {
        switch (request.action, request.bucket) {
        case (.list, _): return try read(for: request) { try $0.list() }
        case (.report, _):
            var reply = try note(request)
            if !request.gateway.isEmpty {
                reply.gateway = await GatewayRegistry(core).take(request)
            }
            return reply
        case (.askGateways, _):
            var reply = LeaderReply()
            reply.keyAnswers = try GatewayRegistry(core).ask(request)
            return reply
        case (.sample, _): return try read(for: request) { try $0.sample() }
        case (.locate, _): return try read { $0.locate(request.volume) }
        case (_, nil): throw BucketError(.failed, BucketName.rule)
        case (.find, let bucket?):
            return try read(for: request) { try $0.find(bucket, expected: request.volume) }
        case (.create, let bucket?): return try await create(bucket, isPreview: false)
        case (.preview, let bucket?):
            // A gateway previews the buckets of `-s3.buckets`, which nobody has asked for just now.
            let reply = try await create(bucket, isPreview: true)
            if reply.volume == 0 { try read(for: request) { try $0.requireKnown(bucket) } }
            return reply
        case (.delete, let bucket?):
            try await exclusively(bucket) { try await delete(bucket, names: request.volume) }
            return LeaderReply()
        case (.assign, let bucket?): return try await assign(request, in: bucket)
        case (.describe, let bucket?):
            let layout = core.layout(for: RequestedLayout(bucket: bucket))
            return try read { directory in
                var reply = try directory.describe(bucket, names: request.volume)
                let room = UndoRoom(
                    copies: layout.replication.copies, diskType: layout.diskType, directory.topology
                )
                reply.room = .init(usable: room.usable, beforeFilling: room.beforeShortage)
                return reply
            }
        case (.survey, let bucket?):
            let view = try core.requireLeader()
            return try BucketDirectory(
                topology: view.topology, isWarmingUp: view.secondsLeft != nil
            )
            .survey(bucket, names: request.volume, view.scheduler, view.conditions)
        }
    }

    private func note(_ request: LeaderRequest) throws -> LeaderReply {
        let names = try read { directory in
            try request.bucket.map { try directory.find($0, expected: request.volume).volume }
        }
        let reply = core.shared.withLock { shared -> LeaderReply? in
            guard let names else {
                let catalog = shared.topology.catalog
                return shared.leader?.buckets.flagged(in: catalog)
            }
            shared.leader?.buckets.note(request.finding, names: names)
            return LeaderReply()
        }
        guard let reply else { throw BucketError(.unavailable, Refusal.lostLeadership.text) }
        return reply
    }

    private func exclusively(_ bucket: BucketName, _ body: () async throws -> Void) async throws {
        guard core.shared.withLock({ $0.busyBuckets.insert(bucket).inserted }) else {
            throw BucketError(.unavailable, "bucket \(bucket) is being created or deleted")
        }
        defer { core.shared.withLock { _ = $0.busyBuckets.remove(bucket) } }
        try await body()
    }

    /// Returns the best plan for a names volume that the servers allow.
    func planForNames(of bucket: BucketName) -> GrowthPlan {
        let plans = BucketDirectory(topology: core.topology, isWarmingUp: false)
            .plans(forNames: bucket, beside: core.layout(for: RequestedLayout(bucket: bucket)))
        // The last plan asks for the least, so its failure explains the most.
        return plans.first { (try? core.previewPlacement($0)) != nil } ?? plans[plans.count - 1]
    }

    private func create(_ bucket: BucketName, isPreview: Bool) async throws -> LeaderReply {
        guard try read({ try $0.needsCreation(bucket) }) else {
            return try read { try $0.find(bucket) }
        }
        try await exclusively(bucket) {
            let plan = planForNames(of: bucket)
            do throws(Refusal) {
                _ = try core.previewPlacement(plan)
            } catch {
                let cause = core.shared.withLock { PassingShortage($0, layout: plan.layout).cause }
                let reason =
                    cause ?? core.topology.whyImpossible(plan.layout.replication)
                    ?? error.text.split(separator: "\n").joined(separator: "; ")
                throw BucketError(
                    cause == nil ? .full : .unavailable, "no volume can be added: \(reason)")
            }
            guard !isPreview else { return }
            if let failure = await core.volumeCreator.grow(plan, progress: {}).failure {
                throw BucketError(.unavailable, failure)
            }
            core.logger.info("bucket created", metadata: ["bucket": "\(bucket)"])
        }
        return isPreview ? LeaderReply() : try read { try $0.find(bucket) }
    }

    /// Deletes the names last, because their seal lets any gateway finish an interrupted deletion.
    private func delete(_ bucket: BucketName, names: VolumeID) async throws {
        guard try read({ try $0.find(bucket, expected: names) }).volume == names else {
            throw BucketError(.failed, "the deletion of a bucket must name its volume")
        }
        if let reason = try read({ $0.topology.catalog.site.state.refusal() }) {
            throw BucketError(.standby, reason)
        }
        _ = try await core.deleteVolumes(of: bucket.dataCollection)
        // An assign that was under way may have begun one more volume, and the gateway then asks again.
        guard try read({ $0.topology.catalog.buckets[bucket].data.isEmpty }),
            !core.growth.isGrowing(bucket.dataCollection)
        else {
            throw BucketError(.unavailable, "bucket \(bucket) is getting a new volume")
        }
        _ = try await core.deleteVolumes(of: bucket.namesCollection)
    }

    /// Returns the bucket to which a collection belongs, even if new masters have not heard of its names.
    func owner(of collection: String) async -> BucketName? {
        guard let bucket = CollectionKind(collection).bucket else { return nil }
        if core.newestCatalog.buckets.owner(of: collection) != nil { return bucket }
        let topology = core.topology
        for id in topology.volumes(ofCollection: collection).sorted().prefix(Self.markerProbes) {
            for key in topology.replicaServers[id] ?? ServerList() {
                let volume = VolumeName(collection: collection, id: id)
                if case .there? = await topology.marker(in: volume, on: key) { return bucket }
            }
        }
        return nil
    }

    private func assign(_ request: LeaderRequest, in bucket: BucketName) async throws -> LeaderReply
    {
        _ = try read { try $0.find(bucket, expected: request.volume) }
        var assign = AssignRequest(
            count: max(1, request.count), layout: RequestedLayout(bucket: bucket))
        assign.fileBytes = request.bytes
        assign.listsReplicas = true
        do {
            let assigned = try await core.assign(assign)
            var reply = LeaderReply(
                volume: assigned.fid.volume,
                servers: ([assigned.target] + assigned.others).map(\.url))
            reply.key = assigned.fid.key
            reply.cookie = assigned.fid.cookie
            return reply
        } catch {
            switch error {
            case .noFreeSlots(_, let reason):
                throw BucketError(.full, "no volume can be added: \(reason)")
            case .overQuota: throw BucketError(.overQuota, "\(error)")
            case .notPrimary: throw BucketError(.standby, "\(error)")
            default: throw error
            }
        }
    }
}

extension MasterShared {
    /// Returns why a request gets no ids in its collection, which is a bucket's or is none.
    func bucketRefusal(of layout: RequestedLayout) -> String? {
        let collection = layout.collection
        let owner = topology.catalog.buckets.owner(of: collection)
        guard layout.isForBucket else {
            return owner.map { "collection \(collection) takes no files: \($0.refusal)" }
        }
        if let owner, !busyBuckets.contains(owner) { return nil }
        return "the bucket is being created or deleted"
    }
}
