import Allocation
import MasterSupport
import Model
import Platform
import ReplicaControl

@testable import Cluster
@testable import Master

/// The state of a real leader, and ``ModelServer``s, on a clock that the simulation advances.
///
/// The leader's own code assigns, places, grows and schedules. This type stands in for the tasks
/// that call that code, and for Raft.
final class ModelCluster {
    let servers: [ModelServer]
    let plant: Plant?
    var volumes: [VolumeID: ModelVolume] = [:]
    /// The Unix second.
    private(set) var now: UInt64 = 1_800_000_000
    var master: MasterShared
    /// How often each notable event has happened.
    var events: [String: Int] = [:]
    /// Whether to print every job.
    var tells = false
    let watch = JobWatch()

    private let users: [String: Scenario.Users]
    private var configuration = MasterConfiguration(directory: "")
    private let start = ContinuousClock.now
    private var termStart: UInt64 = 0
    /// When a job last ran on the data of a bucket.
    private var lastBucketJob: UInt64?
    private var lastID: UInt64 = 0
    private var assigns: UInt64 = 0

    init(_ scenario: Scenario, seed: UInt64, plant: Plant?) {
        servers = scenario.servers.enumerated().map { ModelServer(number: $0, $1, plant: plant) }
        self.plant = plant
        let buckets = scenario.users.compactMap(\.bucket)
        let all = scenario.users + buckets.map(ModelBuckets.users(ofNames:))
        users = Dictionary(all.map { ($0.name, $0) }) { $1 }
        configuration.warmUpSeconds = 0
        if !scenario.balances { configuration.balanceIntervalSeconds = 0 }
        master = MasterShared(
            topology: Topology(volumeSizeLimit: Scenario.volumeSizeLimit, acceptedVolumeID: 0),
            picks: SeededGenerator(seed: seed))
        master.topology.catalog.enable(authority: 1 << 50)
        for users in scenario.users where !users.rule.isEmpty {
            commit(.replaceRule(CollectionRule(name: users.name), with: users.rule))
        }
        elect()
        for row in master.topology.connectedServers.flatMap(\.directories) {
            commit(.putDirectory(row))
        }
        guard !buckets.isEmpty else { return }
        let pattern = scenario.ruleForNames
        commit(.replaceRule(CollectionRule(name: pattern.name.text), with: pattern))
        for users in scenario.users { createBucket(for: users) }
    }

    private func createBucket(for users: Scenario.Users) {
        guard let bucket = users.bucket else { return }
        let plans = BucketDirectory(topology: master.topology, isWarmingUp: false)
            .plans(forNames: bucket, beside: master.topology.uploadLayout(for: users.layout))
        let created = plans.first { grow($0) > 0 }
        precondition(created != nil, "bucket \(bucket) cannot be created")
    }

    /// Adds a collection's replication to its rule.
    func setReplication(of users: Scenario.Users) {
        var rule = users.rule
        rule.replication = users.replication
        commit(.replaceRule(users.rule, with: rule))
    }

    var disks: [ModelDisk] { servers.flatMap(\.disks) }
    var sortedVolumes: [ModelVolume] { volumes.values.sorted { $0.id < $1.id } }

    /// Returns a number for an open id, a nonce or an encoding.
    func newID() -> UInt64 {
        lastID += 1
        return lastID
    }

    func server(_ key: ServerKey) -> ModelServer {
        let url = master.topology.servers[key]?.url
        guard let server = servers.first(where: { $0.url == url }) else {
            preconditionFailure("server \(key) is not connected")
        }
        return server
    }

    // MARK: The leader

    /// Begins a new term, which knows nothing but the catalog.
    func elect() {
        let catalog = master.topology.catalog
        let accepted = master.topology.acceptedVolumeID
        _ = master.endTerm()
        _ = master.beginTerm(1, MasterState(), configuration, isSuccessor: false)
        master.topology.catalog = catalog
        master.topology.accept(accepted)
        termStart = now
        master.topology.advance(to: now)
        sendHeartbeats(isFull: true)
    }

    func sendHeartbeats(isFull: Bool = false) {
        for (number, server) in servers.enumerated() where isFull || server.hasChanged {
            let link = ServerLink(connection: ConnectionID(number + 1), peer: NoPeer())
            do {
                try master.topology.take(server.heartbeat(isFull: isFull), from: link)
            } catch {
                preconditionFailure("\(error)")
            }
        }
        publish()
    }

    @discardableResult
    func commit(_ change: CatalogChange) -> CatalogOutcome {
        let outcome = master.topology.catalog.apply(change)
        master.noteCommitted([change])
        return outcome
    }

    func withScheduler<Result>(_ body: (inout Scheduler, Topology, Conditions) -> Result) -> Result
    {
        guard var leader = master.leader.take() else { preconditionFailure("no leader") }
        let conditions = Conditions(now: .seconds(now - termStart), wallSeconds: now)
        let result = body(&leader.scheduler, master.topology, conditions)
        master.leader = consume leader
        publish()
        return result
    }

    private func publish() {
        while !master.topology.outdated.isEmpty { master.topology.updateOutdated() }
        master.publish()
    }

    /// Lets time pass, and does the leader's periodic work on layouts.
    func pass(_ seconds: UInt64) {
        now += seconds
        master.topology.advance(to: now)
        sendHeartbeats()
        master.topology.endFallbacks()
        for (layout, count) in master.layoutsToGrow(now: start + .seconds(now)) {
            growAhead(layout, count: count)
        }
    }

    // MARK: Assigns

    /// Returns the volume for `count` files, or the reason why there is none.
    func assign(_ count: UInt64, for users: Scenario.Users) -> AssignAttempt {
        var request = AssignRequest(count: count, layout: users.layout, fileBytes: users.fileSize)
        var fallbacks = AssignFallbacks()
        assigns += 1
        for _ in 0..<16 {
            let attempt = master.assign(request, key: 1, time: assigns)
            let layout = master.topology.uploadLayout(for: request.layout)
            if case .assigned(let assigned) = attempt, assigned.needsVolumes {
                growAhead(layout, count: 0)
            }
            guard case .noVolume = attempt else { return attempt }
            if grow(master.growthPlan(for: layout, request)) > 0 { continue }
            guard plant != .noFallbacks,
                fallbacks.takeNext(for: &request, after: layout, in: &master.topology)
            else { return attempt }
            events["fallbacks", default: 0] += 1
        }
        preconditionFailure("an assign for \(users.name) keeps creating volumes")
    }

    private func growAhead(_ layout: LayoutKey, count: Int) {
        if let index = master.topology.layouts.find(layout) {
            master.topology.layouts[index].isGrowthPaused = true
        }
        _ = grow(master.growthPlan(aheadFor: layout, count: count))
    }

    /// Creates the volumes of a plan, and returns their number.
    private func grow(_ plan: GrowthPlan) -> Int {
        let layout = plan.layout
        guard let users = users[layout.collection] else { preconditionFailure("no such users") }
        let planned = master.place(plan, count: plan.volumes).volumes
        let ids = planned.map { volume in
            let id = master.topology.acceptedVolumeID + 1
            master.topology.accept(id)
            let info = VolumeInfo(
                id: id, collection: layout.collection, replication: layout.replication,
                ttl: layout.ttl, diskType: layout.diskType)
            volumes[id] = ModelVolume(info, users)
            submit(.create(info, on: volume.servers, preallocate: 0, timeout: .seconds(1)), for: id)
            return id
        }
        if !ids.isEmpty { runJobs() }
        for key in planned.flatMap(\.servers) {
            master.topology.withServer(key) { $0.release(layout.diskType) }
        }
        for id in ids where volumes[id]?.replicas.isEmpty == true { volumes[id] = nil }
        return ids.count { master.topology.volumes[$0] != nil }
    }

    // MARK: Jobs

    private func submit(_ request: JobRequest, for id: VolumeID) {
        withScheduler { _ = try? $0.submit(request, for: id, $1, $2) }
    }

    /// Runs the periodic vacuum, and all other jobs that are due.
    func settle() {
        let threshold = configuration.garbageThreshold
        let due = withScheduler { scheduler, map, conditions in
            var ids = [VolumeID]()
            var next = VolumeID?(0)
            while let first = next {
                let page = scheduler.vacuumCandidates(from: first, map, conditions)
                ids += page.ids
                next = page.next
            }
            return ids
        }
        for id in due.sorted(by: { (volumes[$0]?.liveBytes ?? 0) < (volumes[$1]?.liveBytes ?? 0) })
        {
            submit(.vacuum(threshold: threshold, isAutomatic: true), for: id)
        }
        // The claims of ended jobs last for some seconds, and may hold back further ones.
        // A bucket's names follow its data only at the next patrol.
        for _ in 0..<32 where runJobs() || lastBucketJob == now {
            now += UInt64(RoomClaims.reportDelay.components.seconds) + 1
        }
    }

    /// Runs jobs side by side until none is left, and returns whether any has claimed space.
    @discardableResult
    private func runJobs() -> Bool {
        var running = [ModelJob]()
        var hasClaimed = false
        watch.begin(in: self)
        while true {
            let (started, hasMore) = withScheduler { scheduler, map, conditions in
                let next = scheduler.next(map, conditions)
                return (next.jobs, next.wakeAt <= conditions.now)
            }
            running += started.map { ModelJob($0, in: self) }
            if running.contains(where: { volumes[$0.job.volume]?.users.bucket != nil }) {
                lastBucketJob = now
            }
            guard !running.isEmpty || hasMore else { return hasClaimed }
            var isStuck = !running.isEmpty
            for job in running where job.advanceToCopy() {
                isStuck = false
                watch.noteStep(of: job, among: running, in: self)
            }
            hasClaimed = hasClaimed || running.contains(where: \.hasClaimed)
            running.removeAll(where: \.hasEnded)
            if isStuck { now += 1 }
        }
    }
}

extension Scenario.Users {
    /// What the collection's clients ask for, which leaves the disk type to the rule.
    var layout: RequestedLayout {
        if let bucket { return RequestedLayout(bucket: bucket) }
        guard
            let layout = try? RequestedLayout(
                collection: name, replication: "\(replication)", ttl: "\(ttl)", diskType: "")
        else { preconditionFailure("invalid settings") }
        return layout
    }
}
