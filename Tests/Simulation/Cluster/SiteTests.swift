import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster

/// Volumes in several racks and data centers, whose servers come, go and are relabelled.
@Suite(.serialized) struct SiteTests {
    private static let even = ShardRatio(data: 2, parity: 2)

    @Test(arguments: [false, true]) func aDrainMovesTheMainRackToAThirdSite(isEncoded: Bool) {
        World.play(seeds: 1...1, hasErasure: true) { world in
            try world.addServers("a/1", "a/2", "b/1")
            let id = try world.makeVolume(
                isEncoded ? 100 : 110, on: isEncoded ? [0, 2] : [0, 1, 2])
            if isEncoded { try world.perform(.encode(Self.even, force: false), for: id) }
            try world.waitForOrder(id, on: [0, 1, 2])
            try world.addServers("c/1", "c/2")
            world.drain([world.machines[0]])
            try world.wait(for: "the drain") { !world.machines[0].has(id) }
            try world.waitForOrder(id)
        }
    }

    @Test func thinReplicasFollowARelabelledRack() {
        World.play(seeds: 1...1, hasErasure: true) { world in
            try world.addServers("a/1", "a/2", "a/3")
            let id = try world.makeVolume(0, on: [0])
            try world.perform(.encode(ShardRatio(data: 4, parity: 2), force: false), for: id)
            try world.waitForOrder(id, on: [0, 1, 2])
            world.machines[1].stop()
            world.machines[1].location = world.machines[0].location
            world.machines[1].start()
            try world.wait(for: "another setting") {
                world.register.catalog[id]?.replication == ReplicaPlacement(stored: 11)
            }
            try world.waitForOrder(id, on: [0, 1, 2])
        }
    }

    @Test(arguments: [("b/2", 10), ("b/1", 1)] as [(String, UInt8)])
    func theRemedyForALostSiteKeepsTwoReplicas(spare: String, setting: UInt8) {
        World.play(seeds: 1...1) { world in
            try world.addServers("a/1", "b/1", spare)
            let id = try world.makeVolume(100, on: [0, 1])
            world.machines[0].stop()
            try world.run(for: 20 * second)
            guard let leader = world.leader, let health = world.health(of: id),
                let issue = health.issues.first(where: { $0.kind == .underReplicated })
            else { throw World.Unmet(description: "the loss is not reported") }
            let commands = Remedies(leader.map, leader.scheduler, leader.conditions)
                .commands(for: issue, of: health)
            try world.expect(
                commands == [.accept(nil), .setReplication(ReplicaPlacement(stored: setting))],
                "another remedy than \(commands)")
            for command in commands { try world.perform(command, for: id) }
            try world.wait(for: "the second replica") { world.holders(of: id) == [1, 2] }
        }
    }

    @Test func aMovedShardIsReadWithoutALeader() {
        World.play(seeds: 1...2, hasErasure: true) { world in
            try world.addServers("a/1", "a/2", "b/1", "b/2")
            world.oracle.padding = 2000
            let id = try world.makeVolume(100, on: [0, 2])
            try world.perform(.encode(Self.even, force: false), for: id)
            try world.run(for: 10 * second)
            guard let holder = world.machines.first(where: { !$0.has(id) }) else {
                throw World.Unmet(description: "every server has a thin replica")
            }
            let site = holder.location.dataCenter
            try world.addServers("\(site)/3")
            world.drain([holder])
            try world.run(for: 20 * second)
            world.elect(after: 600 * second)
            for machine in world.machines
            where machine === holder || machine.location.dataCenter != site {
                machine.stop()
            }
            for key in 0..<History.keyCount {
                let reply = try world.get(key, in: id, on: world.holders(of: id)[0])
                if case .found = reply { continue }
                try world.expect(false, "file \(key), and not \(String(describing: reply))")
            }
        }
    }
}

extension World {
    /// Starts a server in each place, which is written as `data center/rack`.
    fileprivate func addServers(_ places: String...) throws {
        for names in places.map({ $0.split(separator: "/").map(String.init) }) {
            let location = Location(dataCenter: names[0], rack: names[1])
            machines.append(
                Machine(self, number: machines.count, location: location, diskTypes: [""]))
            machines[machines.count - 1].start()
        }
        try run(for: 20 * second)
    }
}
