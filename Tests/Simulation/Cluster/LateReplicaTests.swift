import Allocation
import Buckets
import Model
import Testing

@testable import Cluster
@testable import Needles

/// A machine that returns late from a power cut, with failed changes and append times in the future.
@Suite(.serialized) struct LateReplicaTests {
    @Test func besideTwoMembersItsFailedChangesAreOnlySaved() {
        World.play(racks: [3], catching: [.failedLateChange]) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            let failed = try world.loseLastMachine(of: id, during: [(2, false), (3, true)])
            try world.delete(0, in: id, on: 0)
            try world.put(1, in: id, on: 0)
            let wanted = world.contents(id, on: 0)
            world.machines[2].start()
            try world.waitForOrder(id, on: [0, 1, 2])
            try world.expect(world.contents(id, on: 2) == wanted, "only acknowledged changes")
            try world.expect(world.machines[2].hasSaved(failed, of: id), "the saved upload")
        }
    }

    @Test func besideOneMemberEveryLaterChangeWins() {
        let plants: [Plant] = [.lateClock, .unrecordedChange]
        World.play(racks: [3], repairDelay: .seconds(10), catching: plants) { world in
            let id = try world.makeVolume(1, on: [0, 2])
            // The vacuum leaves no trace of the third file, and the fourth keeps its tombstone.
            try world.delete(2, in: id, on: 0)
            try world.perform(.vacuum(threshold: 0, isAutomatic: false), for: id)
            try world.delete(3, in: id, on: 0)
            try world.loseLastMachine(of: id, during: [(2, false), (3, false), (4, true)])
            try world.put(1, in: id, on: 0)
            for key in [0, 2, 3] { try world.delete(key, in: id, on: 0) }
            let same = world.oracle.operations[4].content
            for number in 0...1 {
                try world.volume(id, on: number).write(5, cookie: Oracle.cookie, same) { _ in }
            }
            let wanted = world.contents(id, on: 0)
            world.machines[0].stop()
            world.machines[0].start()
            world.machines[2].start()
            try world.wait(for: "the verdict") { world.register.catalog[id]?.resumption == nil }
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.contents(id, on: 1) == wanted, "the later changes")
        }
    }

    @Test func itUndoesNoDeleteOfAnObject() {
        BucketScript.play(replication: 2) { run in
            let world = run.world
            let name = Array("object".utf8)
            world.hasOnlyOutages = true
            world.machines[2].clockOffset = 600 * second
            try run.perform { try await $0.put(name) }
            world.machines[2].clockOffset = 0
            _ = run.holdReplication()
            _ = try run.start { try await $0.put(Array("unfinished".utf8)) }
            for machine in world.machines { machine.cutPower() }
            run.site.relay = nil
            for number in 0...1 { world.machines[number].start() }
            try world.run(for: 60 * second)
            try run.perform { try await $0.delete(name) }
            world.machines[2].start()
            try world.waitForOrder(1, on: [0, 1, 2])
            let version = try world.finish { try await run.client().get(name) }
            try world.expect(version == 0, "the delete")
        }
    }

    @Test func outagesAloneAdmitNoExcuse() {
        let world = World(seed: 1)
        world.claim(.mergeByClocks)
        #expect(world.violation == nil)
        world.hasOnlyOutages = true
        world.claim(.mergeByClocks)
        #expect(world.violation?.invariant == 1)
    }
}

extension World {
    /// Cuts the power while `changes` have reached only the last machine, and goes on without it.
    ///
    /// Before that, its clock is ahead for one write. The result is the number of the first change.
    @discardableResult
    fileprivate func loseLastMachine(of id: VolumeID, during changes: [(key: Int, isDelete: Bool)])
        throws -> Int
    {
        hasOnlyOutages = true
        machines[2].clockOffset = 600 * second
        try put(0, in: id, on: 0)
        machines[2].clockOffset = 0
        try put(1, in: id, on: 2)
        let server = try #require(machines[2].server)
        let before = contents(id, on: 2)
        let first = oracle.operations.count
        network.separate([2], from: [0, 1], until: now + second)
        for (key, isDelete) in changes {
            change(key, of: id, on: server, isDelete: isDelete) { _ in }
        }
        try run(for: 100 * millisecond)
        try expect(
            changes.allSatisfy { contents(id, on: 2)?[$0.key] != before?[$0.key] },
            "the changes on the last machine")
        for machine in machines { machine.cutPower() }
        for number in 0...1 { machines[number].start() }
        try run(for: 60 * second)
        return first
    }
}
