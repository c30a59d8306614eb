import Allocation
import Model
import Testing

@testable import Cluster

private let masters = Array(Network.firstMaster..<Network.nodes)

/// Reads by id at a replica that may have been excluded without hearing of it.
@Suite(.serialized) struct ReadLeaseTests {
    @Test(arguments: [false, true]) func aServerThatIsCutOffRefusesReads(restarts: Bool) {
        World.play(racks: [3], catching: restarts ? [] : [.readLease]) { world in
            world.masterCount = 3
            let id = try world.makeVolume(2, on: [0, 1, 2])
            try world.expectCurrentRead(0, in: id, on: 2)
            world.network.separate([2], from: [0, 1] + masters, until: .max)
            world.machines[0].server?.suspend(id)
            try world.wait(for: "the exclusion") { world.register.catalog[id]?.members.count == 2 }
            try world.put(0, in: id, on: 0)
            try world.delete(1, in: id, on: 0)
            if restarts {
                world.machines[2].stop()
                world.machines[2].start()
                try world.run(for: 3 * second)
            }
            for key in 0...1 {
                try world.expect(try world.get(key, in: id, on: 2) == .miss(503), "a refusal")
            }
            let began = world.now
            _ = try world.get(0, in: id, on: 2)
            try world.expect(world.now - began < 4 * second, "no wait for an election any more")
        }
    }

    @Test func theLeaseOfAnotherVolumeDoesNotCoverAnExclusion() {
        World.play(racks: [3], catching: [.leaseTerm]) { world in
            world.masterCount = 3
            let left = try world.makeVolume(2, on: [0, 1, 2])
            let kept = try world.makeVolume(2, on: [0, 1, 2])
            try world.expectCurrentRead(0, in: left, on: 2)
            world.network.separate([2], from: masters, until: .max)
            world.machines[0].server?.suspend(left)
            try world.wait(for: "the exclusion") {
                world.register.catalog[left]?.members.count == 2
            }
            try world.put(0, in: left, on: 0)
            try world.expectCurrentRead(0, in: kept, on: 2)
            try world.expectCurrentRead(0, in: left, on: 2)
        }
    }

    @Test(arguments: [UInt8(1), 2], [1, 3])
    func theDeathOfTheLeadersMachineStopsNoRead(replication: UInt8, masterCount: Int) {
        World.play(racks: [4]) { world in
            world.masterCount = masterCount
            let id = try world.makeVolume(replication, on: Array(0...Int(replication)))
            world.machines[1].cutPower()
            world.elect(after: (masterCount == 1 ? 600 : 3) * second)
            for _ in 0..<5 {
                try world.expectCurrentRead(0, in: id, on: 0)
                try world.run(for: 2 * second)
            }
        }
    }

    @Test func aRestartedMemberServesAloneOnceTheOtherIsGivenUp() {
        World.play(racks: [2]) { world in
            world.masterCount = 3
            let id = try world.makeVolume(1, on: [0, 1])
            for machine in world.machines { machine.crash() }
            world.machines[0].start()
            try world.run(for: 20 * second)
            try world.expect(try world.get(0, in: id, on: 0) == .miss(503), "a refusal")
            try world.perform(.accept(nil), for: id)
            try world.run(for: 5 * second)
            try world.expectCurrentRead(0, in: id, on: 0)
        }
    }

    @Test(arguments: [true, false]) func oneLeaseCoversAllCommonVolumes(hasTerms: Bool) {
        World.play(racks: [2], seeds: 1...1) { world in
            world.masterCount = 3
            world.hasLeaseTerms = hasTerms
            let ids = try (0..<4).map { _ in try world.makeVolume(1, on: [0, 1]) }
            var count: Int { world.coverage.counts["leases from members"] ?? 0 }
            try world.expect(count == 0, "no lease without a read")
            for _ in 0..<100 {
                for id in ids { try world.expectCurrentRead(0, in: id, on: 0) }
                try world.run(for: 100 * millisecond)
            }
            // Each volume is confirmed once, and then one of them every half second.
            try world.expect((count <= ids.count + 21) == hasTerms, "another count than \(count)")
            let busy = count
            try world.run(for: 10 * second)
            try world.expect(count == busy, "no lease while the server is idle")
        }
    }
}

extension World {
    /// Expects a read to return what the first machine has.
    fileprivate func expectCurrentRead(
        _ key: Int, in id: VolumeID, on number: Int, line: Int = #line
    )
        throws
    {
        let current = contents(id, on: 0).map { ClientRead.Reply.found($0[key]) }
        let reply = try get(key, in: id, on: number)
        try expect(reply == current, "the file, and not \(String(describing: reply))", line: line)
    }
}
