import Allocation
import BucketMessages
import Buckets
import Model
import Testing

@testable import Cluster
@testable import DiskSupport

private let name = Array("object".utf8)
private let bucket = BucketRun.buckets[1]

/// New masters find an earlier names volume of a bucket, on a server that was away.
@Suite(.serialized) struct AbandonedNamesTests {
    /// With a log, the masters come from `weed raft recover`, and without one from `weed raft adopt`.
    @Test(arguments: [false, true], [false, true])
    func anInterruptedCreationDoesNotStopTheBucket(hasLog: Bool, returnsFirst: Bool) {
        BucketScript.play(replication: 0) { run in
            let world = run.world
            let (abandoned, away) = try run.interruptCreation()
            let names = try run.createWithObject()
            let others = world.machines.filter { $0 !== away }
            if returnsFirst { for machine in others { machine.stop() } }
            world.recoverMasters(from: hasLog ? world.register : MasterState())
            if !returnsFirst { try world.waitForOrder(names) }
            away.start()
            if returnsFirst {
                try world.run(for: 10 * second)
                for machine in others { machine.start() }
            }
            try world.wait(for: "the abandoned volume to go") { !away.has(abandoned) }
            try world.waitForOrder(names)
            try world.run(for: 20 * second)
            try world.expect(run.namesVolumes == [names], "one names volume")
            let version = try world.finish { try await run.otherClient().get(name) }
            try world.expect(version != 0, "the object")
        }
    }

    @Test func anAbandonedVolumeThatCannotBeDeletedStopsNothing() {
        BucketScript.play(replication: 0) { run in
            let world = run.world
            let (abandoned, away) = try run.interruptCreation()
            let names = try run.createWithObject()
            world.recoverMasters(from: world.register)
            try world.waitForOrder(names)
            world.elect(after: 5 * second)
            away.start()
            try world.wait(for: "the volume to open") { away.server?.volumes[abandoned] != nil }
            away.server?.outage.begin(.writes)
            try world.run(for: 30 * second)
            try world.expect(away.has(abandoned), "the deletion to fail")
            try run.perform { _ in try await run.otherClient().get(name) }
            let all = try world.finish {
                try await BucketLife.all(run.otherClient().request)
            }
            try world.expect(all == BucketRun.buckets, "both buckets")
        }
    }

    @Test func earlierNamesWithRecordsAreLeftToTheOperator() {
        BucketScript.play(replication: 0, catching: [.namesLookEmpty]) { run in
            let world = run.world
            try run.perform { _ in try await BucketLife(run.otherClient().bucket).create() }
            let earlier = try #require(run.namesVolumes.first)
            let away = world.machines[world.holders(of: earlier)[0]]
            away.stop()
            world.recoverMasters(from: MasterState())
            try world.run(for: 30 * second)
            let later = try run.createWithObject()
            away.start()
            try world.run(for: 60 * second)
            if run.namesVolumes != [earlier, later] || !away.has(earlier) {
                run.site.checker.fail(4, in: bucket, "its earlier names were given up")
            }
        }
    }
}

extension BucketScript {
    fileprivate var namesVolumes: Set<VolumeID> { world.register.catalog.buckets[bucket].names }

    /// Returns a client of a new gateway, which has to ask the leader for the bucket.
    fileprivate func otherClient() -> GatewayClient {
        GatewayClient(SimulatedGateway(site, sweepWait: .seconds(180)), bucket)
    }

    /// Leaves an empty names volume on a stopped machine, and its pending deletion in the catalog.
    fileprivate func interruptCreation() throws -> (VolumeID, Machine) {
        let client = otherClient()
        let id = VolumeID(world.oracle.ids.count + 1)
        let creation = world.start {
            _ = try await client.request.ask(LeaderRequest(.create, bucket))
        }
        try world.wait(for: "a replica") { !world.holders(of: id).isEmpty }
        let machine = world.machines[world.holders(of: id)[0]]
        world.elect(after: second)
        machine.crash()
        try world.outcome(of: creation)
        try world.wait(for: "the creation to be given up") {
            world.register.catalog[id]?.isAbandoned == true
        }
        try world.run(for: 30 * second)
        return (id, machine)
    }

    fileprivate func createWithObject() throws -> VolumeID {
        let client = otherClient()
        try world.finish {
            try await BucketLife(client.bucket).create()
            try await client.put(name)
        }
        return try #require(namesVolumes.first)
    }
}
