import Allocation
import BucketMessages
import Locks
import Model
import Needles
import ReplicaControl
import TestSupport
import Testing

@testable import Buckets
@testable import Cluster
@testable import Master
@testable import Replication

private let name = Array("object".utf8)
private let masters = Array(Network.firstMaster..<Network.nodes)

/// One of three machines is away; `tools/dev/simulate --outages` chooses other seeds.
@Suite(.serialized) struct OutageTests {
    @Test func outagesNeedNobody() {
        #expect(ClusterSimulationTests.runChosen(count: 3, .outages).1.failures.map(\.seed) == [])
    }

    @Test(arguments: PartialFault.allCases) func aPartialFaultNeedsNobody(fault: PartialFault) {
        #expect(firstViolation(seeds: [1, 2], fault: fault) == nil)
    }

    @Test(arguments: [
        (BucketPlant.reducedForGood, PartialFault.deadDisk), (.needlessReduction, .fullDisk),
        (.failedDiskCounts, .deadDisk), (.noHandover, .incomingBlocked),
        (.brokenLinkUnreported, .brokenLink),
    ])
    func aPlantedBugInTheFallbackIsCaught(plant: BucketPlant, fault: PartialFault) {
        // These seeds have three replicas.
        let seeds = Array(stride(from: UInt64(1), to: 20, by: 2))
        let violation = firstViolation(seeds: seeds, plant: plant, fault: fault)
        #expect(violation?.invariant == 100 + plant.invariant)
    }

    private func firstViolation(seeds: [UInt64], plant: BucketPlant? = nil, fault: PartialFault)
        -> Violation?
    {
        let found = Mutex<Violation?>(nil)
        BackgroundThread {
            for seed in seeds {
                guard
                    let violation = OutageRun(seed: seed, plant: plant, only: fault).run().violation
                else { continue }
                return found.withLock { $0 = violation }
            }
        }.join()
        return found.withLock { $0 }
    }

    // MARK: Leases

    @Test func aReplicaThatIsCutOffAnswersForNoName() {
        BucketScript.play(catching: [.noLease]) { run in
            try run.deleteBesideReader { run.separateFirst(from: [1, 2] + masters) }
        }
    }

    @Test(arguments: [false, true]) func aGetAtOnceNeedsTheLeaseToo(isCutOff: Bool) {
        BucketScript.play(catching: isCutOff ? [] : [.memberWithoutPromise]) { run in
            let answers = Box(0)
            try run.deleteBesideReader {
                guard isCutOff else { return try run.excludeFirstUnheard() }
                run.separateFirst(from: [1, 2] + masters)
            } reading: {
                let server = run.world.machines[0].server
                if $0.getAtOnce(name, beside: server) { answers.value += 1 }
                // Only a request that can wait renews the lease.
                _ = try await $0.bucket.list(ListQuery())
            }
            try run.world.expect(answers.value > 0, "answers before the fault")
        }
    }

    @Test func aMemberWaitsOutTheLeaseThatItHasConfirmed() {
        BucketScript.play(catching: [.memberWithoutPromise]) { run in
            try run.deleteBesideReader { try run.excludeFirstUnheard() }
        }
    }

    @Test func theLeaderWaitsOutTheLeaseThatItHasConfirmed() {
        BucketScript.play(catching: [.leaderWithoutPromise]) { run in
            try run.deleteBesideReader {
                run.separateFirst(from: [1, 2])
                try run.world.run(for: 3 * second)
                try run.excludeFirstUnheard()
            }
        }
    }

    /// The third member still confirms the first, and so begins the next epoch later than the second.
    @Test func aMemberShowsAChangeOnlyOnceTheOthersHaveBegunItsEpoch() {
        BucketScript.play(replication: 2, catching: [.noBarrier]) { run in
            try run.deleteBesideReader {
                // A recent change spares the delete the probe that would find the broken link.
                try run.perform(avoiding: 0) { try await $0.put(Array("other".utf8)) }
                run.separateFirst(from: [1] + masters)
                let first = run.world.machines[0].address.http
                let read: BucketScript.Work = { client in
                    client.request.avoided = first
                    try await client.get(name)
                }
                run.repeatRead(
                    read, at: run.client().request.gateway, until: run.world.now + 12 * second)
            }
        }
    }

    @Test func aDeposedLeaderConfirmsNoLease() {
        BucketScript.play(catching: [.deposedLeader]) { run in
            try run.deleteBesideReader {
                let server = try #require(run.world.machines[0].server)
                let connection = try #require(server.connection)
                run.separateFirst(from: [1, 2] + masters.filter { $0 != connection.leader.node })
                // The other servers could otherwise reconnect to the deposed leader, and stay there.
                run.world.network.separate([connection.leader.node], from: [1, 2], until: .max)
                run.world.elect(after: 0, lingering: 60 * second)
                for other in run.world.machines[1...] { other.server?.connection = nil }
                try run.world.run(for: 400 * millisecond)
                server.connection = connection
            }
        }
    }

    /// The third member goes on with a new replica, and so needs neither of the other two.
    @Test func twoReplicasThatAreCutOffTogetherDoNotConfirmEachOther() {
        BucketScript.play(machines: 4, replication: 2) { run in
            let world = run.world
            try run.perform { try await $0.put(name) }
            let cutOff = Array(world.holders(of: 1).prefix(2))
            let others = (0..<4).filter { !cutOff.contains($0) }
            let reader = try run.makeReader()
            let writer = run.client().request.gateway.node
            world.network.separate(
                cutOff + [reader.node], from: others + masters + [writer], until: .max)
            // Only a new leader reads the setting, and notices at once who is missing.
            world.settings.repairDelay = .seconds(5)
            world.elect(after: 0)
            try world.wait(for: "a new replica") {
                others.allSatisfy { world.machines[$0].server?.status(1)?.phase == .active }
            }
            _ = try run.start { try await $0.delete(name) }
            try world.run(for: 60 * second)
            try world.expect(
                world.machines[others[0]].server?.volumes[1]?.isLive(RecordKey.object(name))
                    == false,
                "the delete")
            let read = try world.outcome(
                of: world.start { try await GatewayClient(reader, BucketRun.buckets[0]).list() })
            try world.expect((try? read.get()) == nil, "no listing")
        }
    }

    @Test func readsGoOnWithoutMastersAndOneMachine() {
        BucketScript.play(replication: 2) { run in
            try run.perform { try await $0.put(name) }
            run.world.elect(after: 600 * second)
            run.world.machines[2].cutPower()
            try run.world.run(for: 5 * second)
            try run.perform { try await $0.get(name) }
            try run.perform { try await $0.list() }
        }
    }

    @Test func oneOfTwoServersServesReadsAlone() {
        World.play(racks: [2], seeds: 1...1) { world in
            let gateway = SimulatedGateway(
                BucketSite(world, replication: 1), sweepWait: .seconds(180))
            let bucket = BucketRun.buckets[0]
            try world.finish {
                try await BucketLife(GatewayClient(gateway, bucket).bucket).create()
                try await GatewayClient(gateway, bucket).put(name)
            }
            world.elect(after: 600 * second)
            world.machines[1].cutPower()
            try world.run(for: 5 * second)
            let version = try world.finish { try await GatewayClient(gateway, bucket).get(name) }
            try world.expect(version == 1, "the object")
        }
    }

    @Test func aReplicaThatHasMissedTheDeletionOfItsBucketDeniesNoNewObject() {
        BucketScript.play(replication: 0) { run in
            let reader = try run.makeReader()
            let holder = run.world.holders(of: 1)[0]
            let deletion = try run.start(after: {
                if case .read(RecordKey.seal) = $0 { true } else { false }
            }) {
                try await BucketLife($0.bucket).delete()
            }
            run.world.network.separate([holder], from: masters, until: .max)
            run.world.server(of: run.world.machines[holder]).map { server in
                run.world.leader?.connections.first { $0.key == server.key }?.close()
            }
            try run.finish(deletion)
            try run.perform { try await BucketLife($0.bucket).create() }
            try run.perform { try await $0.put(name) }
            try run.world.outcome(
                of: run.world.start {
                    try await GatewayClient(reader, BucketRun.buckets[0]).get(name)
                })
        }
    }

    // MARK: Space

    @Test(arguments: [true, false])
    func aSweepExpectsOnlyTheChunksWhoseDeleteHasFailed(isRecorded: Bool) {
        BucketScript.play { run in
            // The deletes of small objects leave no notes.
            let names = (0..<Sweep.harmlessCount + 20).map { Array("\($0)".utf8) }
            try run.perform { client in
                for name in names {
                    _ = try await BucketObject(name, in: client.bucket).put(
                        MemorySource([1]), metadata: ObjectMetadata()
                    ) { _ in }
                }
            }
            try run.perform { client in
                client.request.reachesData = false
                for name in names {
                    try await BucketObject(name, in: client.bucket).delete { _ in }
                }
            }
            try run.world.run(for: 30 * second)
            if isRecorded {
                try run.perform {
                    await $0.bucket.cache.storeLeftovers(in: $0.request)
                }
            }
            let isDue = {
                try run.world.finish {
                    try await SweepRecord(of: run.client().bucket).claim(
                        every: .seconds(30 * 86_400))
                }
            }
            try run.world.expect(
                try isDue() == isRecorded, "only recorded chunks to advance the sweep")
            let sweep = try run.start { _ = try await Sweep($0.bucket).finish(isForced: false) }
            try run.expect(sweep, toEndAs: isRecorded ? nil : .failed)
            guard isRecorded else { return }
            run.site.checker.checkSwept(BucketRun.buckets[0])
            try run.world.expect(try !isDue(), "the sweep to clear the count")
        }
    }
}

extension BucketScript {
    /// Returns a gateway that knows the bucket's servers, and hears of no change.
    fileprivate func makeReader() throws -> SimulatedGateway {
        let reader = SimulatedGateway(site, node: 7, sweepWait: .seconds(180))
        try world.finish { try await GatewayClient(reader, BucketRun.buckets[0]).list() }
        world.network.separate([reader.node], from: masters, until: .max)
        return reader
    }

    /// Deletes an object after `fault`, while a gateway keeps reading the bucket at the first machine.
    fileprivate func deleteBesideReader(
        _ fault: () throws -> Void,
        reading read: @escaping BucketScript.Work = { try await $0.list() }
    ) throws {
        try perform { try await $0.put(name) }
        let reader = try makeReader()
        world.network.separate([reader.node], from: [1, 2], until: .max)
        repeatRead(read, at: reader, until: world.now + 15 * second)
        try world.run(for: 2 * second)
        try fault()
        try perform(avoiding: 0) { try await $0.delete(name) }
        try world.run(for: 5 * second)
    }

    fileprivate func repeatRead(
        _ read: @escaping BucketScript.Work, at reader: SimulatedGateway, until end: Ticks
    ) {
        guard world.now < end else { return }
        _ = world.start { try await read(GatewayClient(reader, BucketRun.buckets[0])) }
        world.timeline.after(100 * millisecond) { self.repeatRead(read, at: reader, until: end) }
    }

    fileprivate func separateFirst(from others: [Int]) {
        world.network.separate([0], from: others, until: .max)
    }

    /// Has the names go on without the first machine, which the leader takes for silent and so does not tell.
    fileprivate func excludeFirstUnheard() throws {
        let leader = try #require(world.leader)
        let first = try #require(leader.topology.servers[world.key(0)])
        leader.noteMissedPing(of: first.key, after: first.heartbeatCount)
        let server = try #require(world.machines[1].server)
        let volume = try #require(server.volumes[1])
        _ = server.host.replica(volume)?.suspend(
            try #require(server.host.activeEpoch(of: volume)).epoch)
        server.statusChanged()
        try world.wait(for: "the exclusion") { world.register.catalog[1]?.members.count == 2 }
    }
}
