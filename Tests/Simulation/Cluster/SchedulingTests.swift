import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster

/// The order in which jobs run, and the limits on how many run at once.
@Suite(.serialized) struct SchedulingTests {
    @Test func aMoveFailsIfTheAdminLockIsNeverReleased() {
        World.play(racks: [2], seeds: 1...1) { world in
            let id = try world.makeVolume(0, on: [0])
            let deadline = world.now + 10 * second
            let job = try world.perform(.move(from: nil, to: nil), for: id) {
                if world.leader?.scheduler.running[id] != nil {
                    world.leader?.lockHolder = "a tool"
                }
                if world.now > deadline { world.leader?.skippedTime = JobRun.longTimeout }
            }
            try world.expect(job.error.contains("waiting for the admin lock"), "a timeout")
            try world.expect(world.lookup(id).map(\.number) == [0], "the old member")
        }
    }

    @Test func theCopiesThatCompleteAnEncodeWaitForASlot() {
        World.play(racks: [4], seeds: 1...1, hasErasure: true) { world in
            let ids = try (0..<3).map { _ in try world.makeVolume(0, on: [0]) }
            guard let leader = world.leader else { throw World.Unmet(description: "no leader") }
            let conditions = leader.conditions
            // The executor does not learn of these two moves, so they keep their slots.
            for id in ids.dropFirst() {
                let move = JobRequest.move(from: nil, to: nil)
                _ = try leader.scheduler.submit(move, for: id, leader.map, conditions)
            }
            let moves = leader.scheduler.next(leader.map, conditions).jobs
            try world.expect(moves.count == Load.transfer.baseLimits.server, "a busy server")

            world.submit(.encode(ShardRatio(data: 2, parity: 1), force: false), ids[0])
            try world.run(for: 30 * second)
            try world.expect(world.holders(of: ids[0]) == [0], "no third copy from that server")
            try world.expect(leader.scheduler.running[ids[0]]?.kind == .encode, "a waiting encode")
            leader.scheduler.finish(moves[0], nil, conditions)
            let source = leader.map.server(world.key(0))
            try world.expect(
                source.map { leader.scheduler.slots.hasRoom(.transfer, on: $0) } == false,
                "no room for new jobs")
            try world.waitForOrder(ids[0])
            try world.expect(world.holders(of: ids[0]).count == 3, "three members")
        }
    }

    @Test(arguments: zip(MaintenanceEffort.allCases, [2, 6, 12]))
    func copiesFollowTheDisks(effort: MaintenanceEffort, expected: Int) {
        World.play(racks: [2], directories: 8, seeds: 1...1) { world in
            var ids: [VolumeID] = []
            var counts: [DirectoryID: Int] = [:]
            // Six directories get two of the volumes each.
            while ids.count < 12 {
                let id = try world.makeVolume(0, on: [0])
                let directory = world.machines[0].directory(of: id).id
                guard counts[directory].map({ $0 < 2 }) ?? (counts.count < 6) else { continue }
                counts[directory, default: 0] += 1
                ids.append(id)
            }
            guard let leader = world.leader else { throw World.Unmet(description: "no leader") }
            var settings = world.settings
            settings.effort = effort
            var scheduler = Scheduler(settings)
            for id in ids {
                _ = try scheduler.submit(
                    .move(from: nil, to: nil), for: id, leader.map, leader.conditions)
            }
            let moves = scheduler.next(leader.map, leader.conditions).jobs.filter {
                $0.kind == .move
            }
            try world.expect(moves.count == expected, "\(expected) moves, not \(moves.count)")
            let sources = Set(moves.map { world.machines[0].directory(of: $0.volume).id })
            try world.expect(effort == .low || sources.count == 6, "a move from each directory")
        }
    }

    @Test func aQueuedRequestStartsAsSoonAsASlotIsFree() {
        World.play(racks: [2], seeds: 1...1) { world in
            let ids = try (0..<3).map { _ in try world.makeVolume(0, on: [0]) }
            guard let leader = world.leader else { throw World.Unmet(description: "no leader") }
            let conditions = leader.conditions
            func startJobs() -> [Job] { leader.scheduler.next(leader.map, conditions).jobs }
            for id in ids {
                _ = try leader.scheduler.submit(
                    .move(from: nil, to: nil), for: id, leader.map, conditions)
            }
            let moves = startJobs()
            try world.expect(moves.count == 2 && startJobs().isEmpty, "one move to wait")
            leader.scheduler.finish(moves[0], nil, conditions)
            let last = startJobs()
            try world.expect(last.map(\.volume) == [ids[2]], "the last move, at the same time")
            for job in [moves[1]] + last { leader.scheduler.finish(job, nil, conditions) }
        }
    }

    @Test func aRefusedDeleteLeavesTheRunningJobAlone() {
        World.play(racks: [2], seeds: 1...1) { world in
            let id = try world.makeVolume(0, on: [0])
            var isAsked = false
            let job = try world.perform(.move(from: nil, to: nil), for: id) {
                guard !isAsked, world.leader?.scheduler.running[id] != nil else { return }
                isAsked = world.submit(.deleteInCollection("another"), id)
            }
            try world.expect(isAsked && job.state == .done, "the move to end, not \(job.state)")
        }
    }

    @Test func blockedRequestsDoNotHoldBackOthers() {
        World.play(racks: [2], seeds: 1...1) { world in
            let blocked = try world.makeVolume(0, on: [0])
            let other = try world.makeVolume(0, on: [1])
            guard let leader = world.leader else { throw World.Unmet(description: "no leader") }
            // No executor drives this scheduler, so its jobs run until the test ends them.
            var scheduler = Scheduler(world.settings)
            let conditions = leader.conditions
            func start(_ id: VolumeID, calls: Int) -> Job? {
                for _ in 0..<calls where scheduler.running[id] == nil {
                    _ = scheduler.next(leader.map, conditions)
                }
                return scheduler.running[id]
            }
            _ = try scheduler.submit(.audit, for: other, leader.map, conditions)
            _ = try scheduler.submit(.audit, for: blocked, leader.map, conditions)
            let first = start(other, calls: 1)
            for place in 0..<Scheduler.waitingLimit {
                _ = try scheduler.submit(
                    .audit, for: place == 5000 ? other : blocked, leader.map, conditions)
            }
            for _ in 0..<100 {
                if scheduler.next(leader.map, conditions).wakeAt > conditions.now { break }
            }

            let creation = JobRequest.create(
                VolumeInfo(id: 3), on: [world.key(1)], preallocate: 0, timeout: .seconds(5))
            _ = try scheduler.submit(creation, for: 3, leader.map, conditions)
            try world.expect(start(3, calls: 1) != nil, "a creation behind a full queue")
            if let first { scheduler.finish(first, nil, conditions) }
            try world.expect(start(other, calls: 40) != nil, "a job from the middle of the queue")
        }
    }
}
