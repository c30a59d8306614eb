import Allocation
import Mirror
import Model
import Platform
import ReplicaControl
import Replication

@testable import Cluster

/// Two clusters on one timeline, with the real mirror between them, their clients and an operator.
final class MirrorWorld: MirrorEnvironment, @unchecked Sendable {
    // Only the world's thread uses it.

    let plant: MirrorPlant?
    /// The first primary's world, which also keeps the run's result and its random numbers.
    let world: World
    private(set) lazy var a = SimulatedSite("A", world, self)
    private(set) lazy var b = SimulatedSite(
        "B", World(seed: ~world.seed, hasErasure: world.hasErasure, timeline: world.timeline), self)
    private(set) lazy var ledger = MirrorLedger(self)
    /// `nil` in a run without buckets.
    var gateways: MirrorGateways?
    private(set) var processes: [Task<Void, Never>] = []
    private(set) var isResolving = false
    /// The number of bytes that follow the version's number in each upload.
    var padding = 0
    private var split: (syncedAt: Ticks, forcedAt: Ticks)?

    init(seed: UInt64, plant: MirrorPlant? = nil, hasErasure: Bool = false) {
        world = World(seed: seed, hasErasure: hasErasure)
        self.plant = plant
    }

    var sites: [SimulatedSite] { [a, b] }

    /// The site that has become the primary last.
    var primary: SimulatedSite? {
        sites.filter { $0.state.role == .primary }.max { $0.state.generation < $1.state.generation }
    }

    func partner(of site: SimulatedSite) -> SimulatedSite { site === a ? b : a }
    func fail(_ invariant: Int, _ text: String) { world.fail(invariant, text) }
    func count(_ name: String) { world.coverage.count(name) }

    /// Starts two clusters of three servers, and runs a script.
    func play(_ script: (MirrorWorld) throws -> Void) -> World {
        a.world.inDirectory {
            b.world.inDirectory {
                for site in sites {
                    site.world.isFaulty = false
                    site.world.addMachines([3])
                    site.world.propose(.enableCatalog(authority: 1))
                    site.world.elect(after: 0)
                }
                checkRepeatedly()
                do {
                    try run(for: 4 * second)
                    try script(self)
                } catch {
                    fail(0, "\(error)")
                }
                killProcesses()
                for site in sites { site.world.stop() }
            }
        }
        for site in sites { site.end() }
        gateways = nil
        if world.buckets != nil {
            for (name, count) in b.world.coverage.counts
            where name.contains("name") || name.contains("swept") {
                world.coverage.count(name, count)
            }
        }
        return world
    }

    // MARK: Time

    /// Runs until something has happened; if that takes two minutes, invariant 6 is broken.
    func wait(for what: String, _ hasHappened: () -> Bool) throws {
        let deadline = world.now + 120 * second
        while !hasHappened(), world.timeline.step() {
            if world.timeline.hasSpun { fail(0, "a task spins") }
            if world.now > deadline { fail(6, "expected \(what): \(sites.compactMap(\.status))") }
            world.violation = world.violation ?? b.world.violation
            if let violation = world.violation { throw violation }
        }
    }

    func run(for duration: Ticks) throws {
        let end = world.now + duration
        world.timeline.after(duration) {}
        try wait(for: "time to pass") { world.now >= end }
    }

    @discardableResult
    func perform<R: Sendable>(_ body: @escaping @Sendable () async throws -> R) throws -> R {
        let result = Box<Result<R, any Error>?>(nil)
        _ = spawn {
            do { result.value = .success(try await body()) } catch {
                result.value = .failure(error)
            }
        }
        try wait(for: "a command to end") { result.value != nil }
        return try (result.value ?? .failure(CancellationError())).get()
    }

    private func checkRepeatedly() {
        guard !world.isOver else { return }
        check()
        for site in sites {
            site.askPartner()
            site.renewFence()
        }
        world.timeline.after(world.pick(100...900) * millisecond) { self.checkRepeatedly() }
    }

    private func check() {
        for site in sites {
            if site.state.role == .fenced {
                ledger.checkReads(onFenced: site)
            } else {
                site.unfencedAt = world.now
            }
        }
        guard !ledger.hasSplit else { return }
        if sites.allSatisfy({ $0.state.role == .primary }) { fail(3, "both sites are primaries") }
        gateways?.checker.checkOneBucketOfEachName()
        if let primary { ledger.check(primary, asOf: .max, invariant: 3) }
        guard let standby = sites.first(where: { $0.state.role == .standby }),
            let lag = sites.compactMap({ $0.status?.lag }).min()
        else { return }
        count("checked lags")
        ledger.check(standby, asOf: world.now - lag.ticks, invariant: 1)
    }

    // MARK: Clients

    func createVolume(on site: SimulatedSite, _ replication: UInt8, ttl: TimeToLive = .none)
        async throws -> VolumeID
    {
        guard let leader = site.world.leader else { throw CancellationError() }
        let servers = leader.connections.compactMap(\.server)
        let id = site.newVolumeID()
        try await LeaderResources(site: site, leader: leader).create(
            id, ttl: ttl, replication: replication, among: servers)
        return id
    }

    func assign(in volume: VolumeID, on site: SimulatedSite) -> FileID? {
        guard site.state.role.servesClients,
            case .keys(let keys) = site.world.propose(.reserveKeys(count: 1))
        else { return nil }
        let key = plant == .sameKeyBands ? keys.lowerBound & ~(1 << 44) : keys.lowerBound
        if !ledger.assignedKeys.insert(key).inserted { fail(4, "key \(key) is assigned twice") }
        return FileID(volume: volume, key: key, cookie: UInt32(truncatingIfNeeded: random()))
    }

    /// Sends a change, unless the file has one under way or no server has the volume.
    @discardableResult
    func send(
        _ file: FileID, to site: SimulatedSite, isDelete: Bool = false, server: Server? = nil,
        diskTime: Ticks? = nil
    ) -> FileVersion? {
        guard ledger.histories[file]?.last?.hasEnded != false,
            let server = server ?? world.pick(from: site.world.servers(with: file.volume)),
            let volume = server.volumes[file.volume]
        else { return nil }
        let successor = site.successorAtRestart
        let version = ledger.begin(file, isDelete: isDelete, on: site)
        _ = spawn { [self] in
            var change = SiteChange(.client(version), site, server, volume)
            change.diskTime = diskTime
            if case .success = await change.submit() { version.acknowledgedAt = world.now }
            if version.acknowledgedAt != nil, let successor,
                server.host.site.obeyed.generation < successor
            {
                fail(15, "site \(site.name) takes a change after its restart, as a former primary")
            }
            count(version.acknowledgedAt == nil ? "failed changes" : "acknowledged changes")
            version.hasEnded = true
        }
        return version
    }

    // MARK: The operator

    func follow() throws {
        try perform { [self] in try await SiteRoles(b, self).follow(a, maxLag: 60, isSeeded: false)
        }
        startProcess()
    }

    func startProcess() {
        guard !world.isOver else { return }
        processes.append(
            spawn { [self] in
                var process = MirrorProcess(
                    b, a, bytesPerSecond: 20_000, keepDeleted: .seconds(5), self)
                await process.run()
            })
    }

    func killProcesses() { for process in exchange(&processes, with: []) { process.cancel() } }

    func switchover(to site: SimulatedSite, timeout: Int = 60) async throws {
        try await Switchover(to: site, from: partner(of: site), timeout: .seconds(timeout), self)
            .run()
        gateways?.checker.checkData(on: site, except: [], invariant: 10)
    }

    func force(_ site: SimulatedSite) throws {
        check()
        let stored = sites.map {
            Ticks($0.world.register.catalog.site.syncedAt) - World.origin
                - $0.world.machines[0].clockOffset
        }
        ledger.hasSplit = true
        split = split ?? (stored.min() ?? 0, world.now)
        gateways?.checker.beginTakeover(by: site)
        try perform { [self] in try await SiteRoles(site, self).force() }
        count("forced promotions")
        try gateways?.endTakeover(on: site)
    }

    /// Resolves a site; only the files that a dry run has listed may be discarded.
    func resolve(_ site: SimulatedSite, _ choice: Resolver.Choice = .keep, volumes: [VolumeID] = [])
        throws
    {
        let keeps = choice != .discard
        isResolving = true
        ledger.hasSplit = true
        defer { isResolving = false }
        let before = gateways?.checker.beginResolution(of: site)
        var promotedAt: UInt64?
        for isDryRun in keeps ? [false] : [true, false] {
            let summary = try perform { [self] in
                var options = Resolver.Options(choice)
                options.volumes = volumes
                options.isDryRun = isDryRun
                var resolver = Resolver(
                    site, primary: partner(of: site), options, output: ledger, self)
                return try await resolver.run()
            }
            if !summary.failures.isEmpty { fail(6, "resolve fails: \(summary.failures)") }
            promotedAt = summary.promotedAt
        }
        if let before { gateways?.checker.checkResolution(before, choice) }
        try gateways?.endResolution(on: partner(of: site), promotedAt: promotedAt)
        guard let split = split.take(), keeps else { return }
        ledger.checkResolution(
            on: partner(of: site), syncedAt: split.syncedAt, forcedAt: split.forcedAt)
    }

    /// Replaces all disks of a site that is in sync, and follows the advice for its lost volumes.
    ///
    /// `meanwhile` runs just before the advice is followed, and may send changes for two seconds.
    func loseDisks(of site: SimulatedSite, meanwhile: () -> Void = {}) throws {
        let lost = site.liveVolumes
        let deleted = ledger.deletedVolumes.subtracting(lost).sorted()
        // No lag can be true between the loss and the round that sees it.
        let hadSplit = exchange(&ledger.hasSplit, with: true)
        for machine in site.world.machines {
            machine.wipe()
            machine.start()
        }
        try run(for: 4 * second)
        meanwhile()
        // The deleted volumes stand for an operator who gives a range of ids.
        try MirrorOperator(self).followRefill(of: (lost + deleted).sorted(), on: site)
        try run(for: 2 * second)
        try wait(for: "all changes to end") { ledger.versions.reversed().allSatisfy(\.hasEnded) }
        if site === primary {
            if site.liveVolumes.contains(where: deleted.contains) {
                fail(7, "a deleted volume is back")
            }
            if !hadSplit { ledger.check(site, asOf: .max, invariant: 3) }
        }
        try awaitSync()
        ledger.hasSplit = hadSplit
    }

    /// Waits until the lag covers this moment; returns `false` if a dispute is allowed and lasts instead.
    @discardableResult
    func awaitSync(allowingDispute: Bool = false) throws -> Bool {
        let start = world.now
        while true {
            try run(for: 250 * millisecond)
            let statuses = sites.compactMap(\.status)
            if statuses.count == 2,
                statuses.allSatisfy({
                    ($0.lag?.ticks ?? .max) < world.now - start && $0.state.role != .fenced
                })
            {
                break
            }
            if allowingDispute, world.now > start + 15 * second,
                statuses.allSatisfy({ $0.findings.disputedFiles > 0 })
            {
                return false
            }
            if world.now > start + 100 * second {
                fail(6, "the standby does not catch up: \(statuses)")
            }
        }
        for file in ledger.files where !ledger.deletedVolumes.contains(file.volume) {
            let found = sites.flatMap { ledger.contents(of: file, on: $0) }.map { $0?.number ?? -1 }
            if Set(found).count > 1 {
                fail(1, "the sites have the versions \(found): \(ledger.describe(file))")
            }
        }
        return true
    }

    /// Copies the disks of a site's servers and masters; the result puts them back.
    func snapshot(_ site: SimulatedSite) -> () -> Void {
        let machines = site.world.machines
        let masters = site.world.register
        let keys = ledger.assignedKeys
        let first = ledger.versions.count
        let note = site.note
        for machine in machines { machine.takeBackup() }
        return { [self] in
            for version in ledger.versions[first...] { version.isLost = true }
            ledger.assignedKeys = keys
            site.note = note
            for machine in machines {
                machine.backup.map(machine.restore)
                machine.start()
            }
            site.world.restoreMasters(masters, after: 100 * millisecond)
            count("rollbacks")
        }
    }

    // MARK: MirrorEnvironment

    var now: Duration { .microseconds(world.now) }

    func sleep(for duration: Duration) async throws(StepError) {
        guard !world.isOver else { throw StepError(.cancelled, "the run is over") }
        try await world.timeline.suspend { (respond: @escaping Completion<Void>) in
            world.timeline.after(duration.ticks) { respond(.success(())) }
        }
    }

    func spawn(_ body: @escaping @Sendable () async -> Void) -> Task<Void, Never> {
        world.timeline.spawn(body)
    }
    func random() -> UInt64 { world.generator.next() }
    func log(_ message: String, isWarning: Bool) { world.tell("mirror: \(message)") }
}
