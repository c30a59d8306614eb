import Allocation
import Model
import Needles
import ReplicaControl
import Testing

@testable import Cluster

/// What SeaweedFS's shell does to volumes while it holds the admin lock.
@Suite(.serialized) struct ToolTests {
    @Test func aCopyThatArrivesAfterItsPlaceWasRetiredIsCleanedUp() {
        World.play(racks: [2], seeds: 1...1) { world in
            let id = try world.makeVolume(0, on: [0])
            try world.perform(.move(from: nil, to: nil), for: id)
            world.machines[0].server?.copy(id, from: world.machines[1], isHeld: true) { _ in }
            try world.run(for: 20 * second)
            try world.expect(world.holders(of: id) == [0, 1], "time for a tool to add the copy")
            try world.waitForOrder(id, on: [1])
        }
    }

    @Test func aLateCopyOfAVolumesFirstMoveIsCleanedUp() {
        World.play(racks: [2], seeds: 1...1) { world in
            let id = try world.makeVolume(0, on: [0])
            let target = world.machines[1]
            _ = try? world.perform(.move(from: nil, to: nil), for: id) {
                if world.register.catalog[id]?[target.directory] == .joining { target.stop() }
            }
            target.start()
            try world.wait(for: "the end of the move") {
                world.register.catalog[id]?[target.directory] == .retired
            }
            target.server?.copy(id, from: world.machines[0], isHeld: true) { _ in }
            try world.wait(for: "the copy") { world.holders(of: id) == [0, 1] }
            try world.waitForOrder(id, on: [0])
        }
    }

    /// Runs a script on a volume with three thin replicas, which must still be encoded afterwards.
    private func playEncoded(
        catching plants: [Plant] = [], sourceLocation: SourceLocation = #_sourceLocation,
        _ script: @escaping @Sendable (World, VolumeID) throws -> Void
    ) {
        World.play(
            racks: [6], seeds: 1...1, hasErasure: true, catching: plants,
            sourceLocation: sourceLocation
        ) { world in
            let id = try world.makeVolume(0, on: [0])
            try world.succeed(.encode(ShardRatio(data: 4, parity: 2), force: false), for: id)
            world.leader?.lockHolder = "shell"
            try script(world, id)
            world.leader?.lockHolder = nil
            try world.run(for: 10 * second)
            try world.waitForOrder(id)
            let thin = world.servers(with: id).count { $0.status(id)?.base != nil }
            try world.expect(thin == 3, "three thin replicas")
        }
    }

    @Test func movingEveryReplicaKeepsTheVolumeEncoded() {
        playEncoded(catching: [.toolCopy]) { world, id in
            let sources = world.holders(of: id)
            for (source, target) in zip(sources, (0..<6).filter { !sources.contains($0) }) {
                try world.copyAsTool(id, from: source, to: target)
                try world.put(0, in: id, on: target)
                try world.succeed(.remove(world.key(source), .proof, isTool: true), for: id)
                let isEncoded = try world.holders(of: id).contains {
                    try world.volume(id, on: $0).base != nil
                }
                try world.expect(isEncoded, "a member that uses the shards")
            }
        }
    }

    @Test(arguments: [RemovalRule.proof, .ifEmpty])
    func aNeededThinReplicaIsNotDeleted(rule: RemovalRule) {
        playEncoded { world, id in
            for key in 0..<History.keyCount { try world.delete(key, in: id, on: 0) }
            for holder in world.holders(of: id) {
                _ = try? world.perform(.remove(world.key(holder), rule, isTool: true), for: id)
            }
        }
    }

    @Test func aLowerSettingAppliesOnlyAfterADecode() {
        playEncoded { world, id in
            try world.expect(try world.configureAsTool(id, 1)?.stored == 2, "three members")
            try world.expect(try world.configureAsTool(id, 10) == nil, "a refusal of two racks")
            let plain = world.register.catalog[id]?.encodings.plainReplication
            try world.expect(plain?.stored == 1, "the setting for a decode")
            // Each server takes the setting without asking the leader.
            for server in world.servers(with: id) { server.configure(id, .single) }
            try world.run(for: 5 * second)
            try world.expect(world.register.catalog[id]?.replication.stored == 2, "the old setting")
        }
    }

    @Test func aHigherSettingOutlivesADecode() {
        World.play(racks: [4], seeds: 1...1, hasErasure: true) { world in
            let id = try world.makeVolume(0, on: [0])
            try world.succeed(.encode(ShardRatio(data: 2, parity: 1), force: false), for: id)
            try world.expect(try world.configureAsTool(id, 3)?.stored == 3, "the new setting")
            try world.waitForOrder(id, on: [0, 1, 2, 3])
            try world.succeed(.decode(force: false), for: id)
            try world.waitForOrder(id, on: [0, 1, 2, 3])
        }
    }

    @Test func anAcknowledgedSettingOutlivesTheLeader() {
        World.play(racks: [3]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            try world.expect(try world.configureAsTool(id, 2)?.stored == 2, "the new setting")
            world.elect(after: millisecond)
            try world.waitForOrder(id, on: [0, 1, 2])
        }
    }

    @Test func aToolLowersTheSettingOnlyAfterAnUnseenReplicaIsGivenUp() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.machines[1].stop()
            world.recoverMasters(from: MasterState())
            try world.run(for: 20 * second)
            try world.expect(try world.configureAsTool(id, 0) == nil, "a refusal")
            try world.perform(.accept(nil), for: id)
            try world.expect(try world.configureAsTool(id, 0) == .single, "the new setting")
        }
    }
}

extension World {
    fileprivate func succeed(_ request: JobRequest, for id: VolumeID) throws {
        let job = try perform(request, for: id)
        try expect(job.failure == nil, "success, and not: \(job.error)")
    }

    /// Copies a volume as `VolumeCopy` does for a tool: in full, and as a new member.
    fileprivate func copyAsTool(_ id: VolumeID, from source: Int, to target: Int) throws {
        machines[target].server?.copy(id, from: machines[source], isHeld: true) { _ in }
        try wait(for: "the copy") { machines[target].server?.volumes[id] != nil }
        try run(for: 2 * second)
        try succeed(.join(key(target)), for: id)
        let copy = try volume(id, on: target)
        try copy.prepareRebase(RebaseRequest(to: nil)).commit()
        machines[target].server?.statusChanged()
        try run(for: 6 * second)
    }

    /// Returns the setting that the leader has committed, or `nil` after a refusal.
    fileprivate func configureAsTool(_ id: VolumeID, _ setting: UInt8) throws -> ReplicaPlacement? {
        guard let leader else { throw Unmet(description: "there is no leader") }
        let request = ReplicationRequest(ReplicaPlacement(stored: setting), for: id)
        let answers = Box<[ReplicaPlacement?]>([])
        timeline.spawn { answers.value = [try? await request.perform(with: Executor(leader))] }
        try wait(for: "the leader's answer") { !answers.value.isEmpty }
        return answers.value[0]
    }
}
