import ReplicaControl
import Allocation
import Model
import Testing

@testable import Cluster
@testable import DiskSupport

/// Where repairs, drains and balancing take replicas.
///
/// The third rack is in a data center of its own.
@Suite(.serialized) struct PlacementTests {
    @Test(arguments: [false, true]) func aMemberThatChangesDisksUnderWritesNeedsNoOperator(
        crashes: Bool
    ) {
        World.play(racks: [3], directories: 2, seeds: 1...4) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            let machine = world.machines[0]
            for _ in 0..<4 {
                let old = machine.directory(of: id)
                world.setDrains([DrainKey.directory(old.name)])
                try world.wait(for: "the move") { world.leader?.scheduler.running[id] != nil }
                for number in 0..<20 {
                    world.timeline.after(number * 700) {
                        guard let server = world.machines[1].server else { return }
                        world.change(number % History.keyCount, of: id, on: server) { _ in }
                    }
                }
                try world.wait(for: "the switch") { machine.directory(of: id).id != old.id }
                if crashes {
                    try world.run(for: world.pick(0...8) * millisecond)
                    machine.crash()
                    try world.put(0, in: id, on: 1)
                    machine.start()
                }
                try world.waitForOrder(id, on: [0, 1, 2])
            }
            let files = try machine.directories.flatMap { try machine.disk.list($0.path) }
            let hasFailed = world.leader?.scheduler.ended.contains { $0.state != .done }
            try world.expect(
                crashes || (hasFailed == false && !files.contains { $0.contains(".displaced") }),
                "clean moves")
        }
    }

    @Test func aMoveStopsIfItsVolumeEntersCompatibilityMode() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.submit(.move(from: world.key(0), to: world.key(2)), id)
            try world.wait(for: "the copy") { world.steps(of: id).contains("catchUp") }
            // The lock holds the move between its catch-up and its switch.
            world.leader?.lockHolder = "a tool"
            try world.run(for: 5 * second)
            try world.put(0, in: id, on: 0)
            let server = try #require(world.machines[1].server)
            let change = world.oracle.begin(id, key: 1, isDelete: false, on: server)
            server.receiveWithoutEpoch(change) { _ in world.oracle.end(change) }
            try world.wait(for: "the new mode") {
                world.register.catalog[id]?.mode == .compatibility
            }
            world.leader?.lockHolder = nil
            try world.run(for: 20 * second)
            try world.expect(world.lookup(id).map(\.number) == [0, 1], "the old members")
        }
    }

    @Test func membersInTwoUnfitDataCentersMoveToAThird() {
        func places(_ centers: String...) -> [Location] {
            centers.enumerated().map { Location(dataCenter: $1, rack: "rack\($0)") }
        }
        func target(of members: [Location]) -> String? {
            Relocation(
                ReplicaPlacement(stored: 10), members: members, pool: places("three", "three"),
                isDrained: false)?.main.dataCenter
        }
        #expect(target(of: places("one", "two")) == "three")
        #expect(target(of: places("one")) == nil)
    }

    @Test func aLoneServerDrainsADiskAndSurvivesAPowerCut() {
        World.play(racks: [1], directories: 2, seeds: 1...16, catching: [.moveSync]) { world in
            let id = try world.makeVolume(0, on: [0])
            let machine = world.machines[0]
            let old = machine.directory(of: id)
            let files = world.contents(id, on: 0)
            world.setDrains([DrainKey.directory(old.name)])
            try world.wait(for: "the move") {
                world.lookup(id).isEmpty || world.register.catalog[id]?[old.id] != .member
            }
            try world.expect(!world.lookup(id).isEmpty, "a lookup at every moment")
            try world.waitForOrder(id, on: [0])
            machine.cutPower()
            machine.start()
            try world.waitForOrder(id, on: [0])
            try world.expect(machine.directory(of: id).id != old.id, "the other disk")
            try world.expect(world.contents(id, on: 0) == files, "the same files")
        }
    }

    @Test(arguments: [2, 3])
    func aRepairLeavesARackThatLacksAServer(copies: Int) {
        World.play(racks: [copies, copies, copies], repairDelay: .seconds(5)) { world in
            let id = try world.makeVolume(UInt8(copies - 1), on: Array(0..<copies))
            let wanted = world.contents(id, on: 0)
            world.machines[0].wipe()
            try world.waitForOrder(id, on: Array(copies..<2 * copies))
            try world.expect(world.contents(id, on: copies) == wanted, "the same files")
        }
    }

    @Test func aRepairToAnotherRackReusesItsInterruptedCopy() {
        World.play(racks: [3, 3], repairDelay: .seconds(5)) { world in
            let id = try world.makeVolume(2, on: [0, 1, 2])
            world.machines[0].wipe()
            try world.wait(for: "the copy") { world.steps(of: id).contains("catchUp") }
            world.elect(after: millisecond)
            try world.waitForOrder(id, on: [3, 4, 5])
        }
    }

    @Test func aRepairDoesNotTakeAVolumeOutOfItsDataCenter() {
        World.play(racks: [2, 1, 2], repairDelay: .seconds(5)) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[0].wipe()
            try world.run(for: 30 * second)
            let obstacle = world.leader?.scheduler.states[id]?.obstacle ?? ""
            try world.expect(obstacle.hasPrefix("no eligible server"), "to be told why")
            try world.expect(world.holders(of: id) == [1], "no copy")
        }
    }

    @Test func anUnderReplicatedVolumeLeavesADrainedDataCenter() {
        World.play(racks: [2, 0, 2], repairDelay: .seconds(5)) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[0].wipe()
            world.drain(Array(world.machines[..<2]))
            try world.waitForOrder(id, on: [2, 3])
        }
    }

    @Test func aDrainedRackIsLeftAndItsDataCenterOnlyWithoutRoom() {
        World.play(racks: [2, 2, 2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            var remarks: [String] { (world.leader?.scheduler.ended ?? []).map(\.remark) }
            world.drain(Array(world.machines[..<2]))
            try world.waitForOrder(id, on: [2, 3])
            try world.expect(remarks.allSatisfy(\.isEmpty), "no remark")
            world.drain(Array(world.machines[..<4]))
            try world.waitForOrder(id, on: [4, 5])
            try world.expect(
                remarks.contains { $0.hasPrefix("data center one has no room") }, "a remark")
        }
    }

    @Test func aVolumeThatWasMovedToAnotherDirectoryStaysAMemberAndCanBeDrainedFromIt() {
        World.play(racks: [3], directories: 2) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[0].moveByHand(id)
            world.machines[0].start()
            let directory = world.machines[0].directory(of: id)
            try world.wait(for: "the catalog to follow") {
                world.register.catalog[id]?[directory.id] == .member
            }
            try world.waitForOrder(id, on: [0, 1])
            world.setDrains([DrainKey.directory(directory.name)])
            try world.waitForOrder(id, on: [0, 1])
        }
    }

    @Test func balancingStaysInADataCenter() {
        World.play(racks: [1, 1, 2]) { world in
            let ids = try (0..<4).map { _ in try world.makeVolume(0, on: [0]) }
            world.leader?.scheduler.requestBalance()
            world.leader?.notifyStateChanged()
            try world.wait(for: "the end of balancing") {
                world.leader?.scheduler.balance.isRunning == false
            }
            try world.expect(
                Set(ids.flatMap(world.holders)) == [0, 1], "moves within the data center")
        }
    }
}
