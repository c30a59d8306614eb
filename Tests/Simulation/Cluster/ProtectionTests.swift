import Allocation
import Model
import Needles
import ReplicaControl
import Testing

@testable import Cluster

/// The cases of protection, room and drains that ``UnevenCluster`` rarely or never meets.
@Suite(.serialized) struct ProtectionTests {
    /// Runs a script on a 4+2 volume in one rack.
    private func play(
        servers: Int, ttl: TimeToLive = .none, sourceLocation: SourceLocation = #_sourceLocation,
        _ script: @escaping @Sendable (World, Leader, VolumeID) throws -> Void
    ) {
        World.play(racks: [servers], seeds: 1...1, hasErasure: true, sourceLocation: sourceLocation)
        { world in
            let id = try world.makeVolume(1, ttl: ttl, on: [0, 1])
            let job = try world.perform(
                .encode(ShardRatio(data: 4, parity: 2), force: false), for: id)
            guard job.state == .done, let leader = world.leader else {
                throw World.Unmet(description: job.error)
            }
            try script(world, leader, id)
        }
    }

    @Test(arguments: [(3, 0), (4, 1), (6, 1), (7, 2), (13, 3), (14, 4), (50, 4)])
    func tenPlusFourSurvivesWhatTheManualSays(servers: Int, losses: Int) {
        #expect(Protection.limit(of: .standard, over: servers) == losses)
    }

    @Test func anUnmountedShardKeepsItsServerFromBeingRemoved() {
        play(servers: 6) { world, leader, id in
            let machine = world.machines.filter { !$0.has(id) }[0]
            machine.removeDisk()
            machine.start()
            world.drain([machine])
            try world.run(for: 10 * second)
            func verdicts() -> [Bool] {
                DrainHealth.all(leader.map, leader.scheduler, leader.conditions).map(
                    \.isSafeToRemove)
                    + [
                        (try? Executor(leader).forgettableDirectories(of: machine.address.http))
                            != nil
                    ]
            }
            try world.expect(verdicts() == [false, false], "two refusals")
            try world.perform(.repair, for: id)
            try world.expect(verdicts() == [true, true], "no refusal after the rebuild")
            let remarks = DrainHealth.all(leader.map, leader.scheduler, leader.conditions)[0]
                .remarks
            try world.expect(remarks.count == 1, "a remark that five servers survive less")
        }
    }

    @Test(arguments: [1, 3]) func aVolumeThatExpiresWithoutSomeServersLeavesNoShards(away: Int) {
        play(servers: 3, ttl: TimeToLive(minutes: 1)) { world, _, id in
            for machine in world.machines.prefix(away) { machine.stop() }
            try world.run(for: 100 * second)
            for machine in world.machines { machine.start() }
            try world.wait(for: "the shards to go") { world.shards[id].files.isEmpty }
        }
    }

    @Test(arguments: [(3, true), (6, false)])
    func thinReplicasMayBeLoweredOnlyToWhatTheShardsSurvive(servers: Int, isAllowed: Bool) {
        play(servers: servers) { world, _, id in
            let job = try? world.perform(.setReplication(ReplicaPlacement(stored: 1)), for: id)
            try world.run(for: 10 * second)
            try world.expect((job?.state == .done) == isAllowed, "another answer")
            try world.expect(
                world.holders(of: id).count == (isAllowed ? 2 : 3), "a lasting setting")
        }
    }

    @Test func anOutageOfOneOfThreeServersSparesTheSmallOneAndTheSetting() {
        play(servers: 3) { world, leader, id in
            world.machines[0].sizes = [0]
            world.machines[0].leave(100 << 10, in: 0)
            world.machines[2].stop()
            try world.run(for: 10 * second)
            try world.perform(.repair, for: id)
            let holders = leader.map.shards(of: id).map(\.server.key)
            let counts = (0...1).map { number in holders.count { $0 == world.key(number) } }
            try world.expect(counts == [2, 4], "no further shard on the small server: \(counts)")
            let health = try #require(world.health(of: id))
            let remedies = Remedies(leader.map, leader.scheduler, leader.conditions)
            let commands = health.issues.flatMap { remedies.commands(for: $0, of: health) }
            try world.expect(commands == [], "no command, but \(commands)")
        }
    }

    /// For some seconds, a job's claim counts beside the bytes that the job has written.
    @Test func roomThatAnEncodeStillClaimsIsNoReasonToLowerTheReplication() {
        World.play(racks: [3], seeds: 1...1, hasErasure: true) { world in
            world.oracle.padding = 14_000
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[2].sizes = [0]
            world.machines[2].leave(48_000, in: 0)
            try world.run(for: 6 * second)
            let leader = try #require(world.leader)
            var advised: Set<Job.Kind> = []
            try world.perform(.encode(ShardRatio(data: 4, parity: 2), force: false), for: id) {
                guard let health = world.health(of: id) else { return }
                let remedies = Remedies(leader.map, leader.scheduler, leader.conditions)
                advised.formUnion(
                    health.issues.flatMap { remedies.commands(for: $0, of: health) }.map(\.kind))
            }
            try world.expect(advised.isSubset(of: [.repair]), "only a repair, but \(advised)")
            try world.waitForOrder(id, on: [0, 1, 2])
        }
    }

    @Test func aCopySparesAnEmptyServerThatItWouldFill() {
        World.play(racks: [3], seeds: 1...1) { world in
            world.oracle.padding = 14_000
            let ids = try [0, 2].map { try world.makeVolume(0, on: [$0]) }
            let size = world.machines[0].server?.volumes[ids[0]]?.info.size ?? 0
            for (number, room) in [(1, size * 6 / 5), (2, size * 10)] {
                world.machines[number].sizes = [0]
                world.machines[number].leave(room, in: 0)
            }
            try world.run(for: 6 * second)
            try world.perform(.setReplication(ReplicaPlacement(stored: 1)), for: ids[0])
            try world.waitForOrder(ids[0], on: [0, 2])
        }
    }

    @Test func anOperatorsHigherSettingIsKeptOrRefused() {
        World.play(racks: [4, 2], seeds: 1...1, hasErasure: true) { world in
            let id = try world.makeVolume(1, on: [4, 5])
            try world.perform(.encode(ShardRatio(data: 4, parity: 2), force: false), for: id)
            for (stored, fits) in [(UInt8(3), true), (4, false)] {
                let job = try? world.perform(
                    .setReplication(ReplicaPlacement(stored: stored)), for: id)
                try world.expect((job != nil) == fits, "a refusal of what does not fit")
                try world.waitForOrder(id, on: [0, 1, 2, 3])
            }
        }
    }

    @Test(arguments: [("bc", UInt8(20), true), ("b", 11, false)])
    func aSettingAcrossRacksReachesTheShardsOrIsRefused(racks: String, stored: UInt8, fits: Bool) {
        World.play(racks: [4], seeds: 1...1, hasErasure: true) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.perform(.encode(ShardRatio(data: 4, parity: 2), force: false), for: id)
            try world.addServers(inRacks: racks)
            let job = try? world.perform(.setReplication(ReplicaPlacement(stored: stored)), for: id)
            try world.expect((job?.state == .done) == fits, "a refusal of what does not fit")
            try world.run(for: 30 * second)
            let survived = DiskSurvey(id, in: world).survivedLosses(of: DiskSurvey.group(.rack))
            try world.expect(
                survived == (fits ? 1 : 0), "another protection than \(survived) racks")
        }
    }

    @Test(arguments: [("10+4", true), ("4+2", false)])
    func anEncodeSaysThatItGivesUpAHost(shards: String, givesUp: Bool) throws {
        let ratio = try #require(ShardRatio(parsing: shards))
        World.play(racks: [6], seeds: 1...1, hasErasure: true) { world in
            for (number, machine) in world.machines.enumerated() {
                machine.stop()
                machine.hostID = "h\(number % 3)"
                machine.start()
            }
            try world.run(for: 10 * second)
            let id = try world.makeVolume(1, on: [0, 1])
            let ofRule = EncodingForecast.warning(
                encoding: ReplicaPlacement(stored: 1), as: ratio,
                on: world.leader?.map.connectedServers ?? [])
            let job = try world.perform(.encode(ratio, force: false), for: id)
            let text =
                "10+4 shards give up surviving the loss of a host: use -shards=4+2, or add hosts with room"
            try world.expect(job.remark == (givesUp ? text : ""), "another remark: \(job.remark)")
            try world.expect((ofRule ?? "") == job.remark, "the same warning for a rule")
            try world.expect(world.health(of: id)?.set.hasGivenUpHost == givesUp, "status to agree")
        }
    }

    @Test(arguments: [("", true), ("cc", false)])
    func twoRacksSurviveForReadsOnly(otherRacks: String, isLimited: Bool) {
        World.play(racks: [2, 2], seeds: 1...1, hasErasure: true) { world in
            try world.addServers(inRacks: otherRacks)
            let id = try world.makeVolume(10, on: [0, 2])
            let job = try world.perform(
                .encode(ShardRatio(data: 3, parity: 3), force: false), for: id)
            let shown = world.health(of: id)?.set.protection.description ?? ""
            try world.expect(job.state == .done, "an encode")
            try world.expect(
                job.remark.contains("rack will leave reads only") == isLimited,
                "another remark: \(job.remark)")
            try world.expect(
                shown.hasSuffix(isLimited ? "1 rack (reads only)" : "1 rack"),
                "another status: \(shown)")
        }
    }

    @Test func jobsThatFitOnlyOneAfterTheOtherWait() {
        World.play(racks: [3], seeds: 1...1, hasErasure: true) { world in
            world.oracle.padding = 14_000
            let ids = try (0..<3).map { try world.makeVolume(0, on: [$0]) }
            for machine in world.machines {
                machine.sizes = [0]
                machine.leave(105 << 10, in: 0)
            }
            // Each encode takes half a volume from every server, and frees a whole one on its own.
            world.machines[2].leave(140 << 10, in: 0)
            try world.run(for: 6 * second)
            for id in ids {
                world.submit(.encode(ShardRatio(data: 2, parity: 1), force: false), id)
            }
            try world.run(for: 60 * second)
            let ended = world.leader?.scheduler.ended.filter { $0.kind == .encode } ?? []
            try world.expect(
                ended.map(\.state) == [.done, .done, .done], "three encodes: \(ended.map(\.error))")
        }
    }

    @Test(arguments: [(200, false), (4000, true)] as [(UInt64, Bool)])
    func aCopyNeedsRoomForItsIndex(spare: UInt64, fits: Bool) {
        World.play(racks: [2], seeds: 1...1) { world in
            let id = try world.makeVolume(0, on: [0])
            try world.run(for: 6 * second)
            world.machines[1].sizes = [0]
            world.machines[1].leave((world.health(of: id)?.set.replicaSize ?? 0) + spare, in: 0)
            try world.run(for: 6 * second)
            let job = try? world.perform(.move(from: nil, to: world.key(1)), for: id)
            try world.expect((job != nil) == fits, "a refusal of what does not fit")
        }
    }

    @Test func balancingEvensOutTheDisksOfOneServer() {
        World.play(racks: [1], directories: 2, seeds: 1...1) { world in
            let machine = world.machines[0]
            world.oracle.padding = 14_000
            machine.sizes = [500 << 10, 500 << 10]
            world.setDrains([DrainKey.directory(machine.directories[1].name)])
            let ids = try (0..<5).map { _ in try world.makeVolume(0, on: [0]) }
            world.drain([])
            try world.run(for: 6 * second)
            world.leader?.scheduler.requestBalance()
            try world.wait(for: "balancing to end") {
                world.leader?.scheduler.balance.isRunning == false
            }
            let moved = ids.count { machine.directory(of: $0).id == machine.directories[1].id }
            try world.expect(moved == 2, "two moves, and not \(moved)")
        }
    }
}

extension World {
    /// Starts a server for each letter, in that rack of the first data center.
    fileprivate func addServers(inRacks racks: String) throws {
        for rack in racks {
            let location = Location(dataCenter: "one", rack: "\(rack)")
            machines.append(
                Machine(self, number: machines.count, location: location, diskTypes: [""]))
            machines.last?.start()
        }
        try run(for: 20 * second)
    }
}
