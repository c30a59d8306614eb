import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster

/// A cluster without a chosen replication grows from two machines to three.
@Suite(.serialized) struct DefaultCopiesTests {
    @Test func volumesGetThreeCopiesThroughElectionsAndCrashes() {
        World.play(racks: [3], seeds: 1...8, repairDelay: .seconds(5)) { world in
            try world.beginWithTwoMachines()
            let ids = try [0, 0, 1].map { try world.makeVolume(0, on: [$0]) }
            world.machines[2].start()
            try world.wait(for: "a choice") { world.register.catalog.replicationChoice != nil }
            for _ in 0..<3 {
                try world.run(for: world.pick(1...40) * millisecond)
                if world.chance(50) {
                    world.elect(after: world.pick(1...500) * millisecond)
                } else {
                    let machine = world.machines[world.pick(0...2)]
                    machine.crash()
                    machine.start(after: world.pick(1...2000) * millisecond)
                }
                for id in ids {
                    let number = world.pick(0...2)
                    guard world.machines[number].server?.volumes[id] != nil else { continue }
                    _ = try world.attempt(0, in: id, on: number)
                }
            }
            for id in ids { try world.waitForOrder(id, on: [0, 1, 2]) }
        }
    }

    @Test func oneCopyThatWasAskedForStays() {
        World.play(racks: [3], catching: [.namedReplication]) { world in
            try world.beginWithTwoMachines()
            let named = try world.makeVolume(0, on: [0], isNamed: true)
            let confirmed = try world.makeVolume(0, on: [1])
            let lowered = try world.makeVolume(0, on: [0])
            try world.perform(.setReplication(.single), for: confirmed)
            world.singleByChoice = [named, confirmed]
            world.machines[2].start()
            try world.waitForOrder(lowered, on: [0, 1, 2])
            try world.perform(.setReplication(.single), for: lowered)
            world.singleByChoice.insert(lowered)
            world.recoverMasters(from: world.register)
            try world.expectOneCopy(after: 60 * second)
        }
    }

    @Test func aChosen000OutlastsItsFlag() {
        World.play(racks: [3], catching: [.chosenReplication]) { world in
            world.replicationFlags.given = .single
            try world.beginWithTwoMachines()
            world.singleByChoice = [try world.makeVolume(0, on: [0])]
            world.replicationFlags.given = nil
            world.elect(after: second)
            world.machines[2].start()
            try world.expectOneCopy(after: 20 * second)
        }
    }

    @Test func aRuleIsObeyedAndItsRemovalMultipliesNothing() {
        World.play(racks: [3]) { world in
            try world.beginWithTwoMachines()
            var rule = CollectionRule(name: "")
            rule.replication = .single
            world.propose(.changeCatalog([.replaceRule(CollectionRule(name: ""), with: rule)]))
            world.singleByChoice = [try world.makeVolume(0, on: [0])]
            world.machines[2].start()
            try world.expectOneCopy(after: 10 * second)
            try world.expect(world.leader?.map.defaultReplication.copies == 3, "002 for the rest")
            world.propose(.changeCatalog([.replaceRule(rule, with: CollectionRule(name: ""))]))
            world.elect(after: second)
            try world.expectOneCopy(after: 10 * second)
        }
    }

    @Test func theVolumesOfAServerThatJoinsLaterAreLeftAlone() {
        World.play(racks: [4]) { world in
            let id = try world.makeVolume(0, on: [3])
            world.singleByChoice = [id]
            world.machines[3].stop()
            var empty = MasterState()
            _ = empty.apply(.raiseFormat(.numbered))
            world.recoverMasters(from: empty)
            try world.wait(for: "a choice") { world.register.catalog.replicationChoice != nil }
            world.machines[3].start()
            try world.expectOneCopy(after: 20 * second)
        }
    }
}

extension World {
    /// Checks invariant 28: the leader raises no volume by itself whose one copy was asked for.
    func checkChoices(before change: CatalogChange, by leader: Leader) {
        guard case .put(let row) = change, singleByChoice.contains(row.id),
            row.replication.copies > 1, leader.scheduler.running[row.id]?.request == nil
        else { return }
        fail(28, "volume \(row.id) gets \(row.replication), although one copy was asked for")
    }

    /// Stops the third machine, and then lets the masters store a default replication.
    fileprivate func beginWithTwoMachines() throws {
        machines[2].stop()
        propose(.raiseFormat(.numbered))
        elect(after: 0)
        try run(for: 5 * second)
    }

    fileprivate func expectOneCopy(after duration: Ticks, line: Int = #line) throws {
        try run(for: duration)
        for id in singleByChoice.sorted() {
            try waitForOrder(id, line: line)
            try expect(holders(of: id).count == 1, "one copy of volume \(id)", line: line)
        }
    }
}

extension MasterCommand {
    /// Whether the command has something for which the old format has no room.
    var hasChoice: Bool {
        guard case .changeCatalog(let changes) = self else { return false }
        return changes.contains {
            switch $0 {
            case .replaceChoice: true
            case .put(let row): row.keepsOneCopy || row.resumption?.end != nil
            default: false
            }
        }
    }
}
