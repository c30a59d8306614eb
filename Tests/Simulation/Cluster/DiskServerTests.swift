import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster
@testable import DiskSupport
@testable import Needles
@testable import Replication

/// One machine with a server for each disk, which all restart together.
@Suite(.serialized) struct DiskServerTests {
    @Test(arguments: [UInt8(1), 2]) func aDiskThatIsSwappedDuringARestartIsFilledAtOnce(
        replication: UInt8
    ) {
        World.play(racks: [3], repairDelay: .seconds(900), catching: [.diskServer]) { world in
            let holders = Array(0...Int(replication))
            let id = try world.makeDiskVolume(replication, on: holders)
            let wanted = world.contents(id, on: 0)
            for machine in world.machines { machine.stop() }
            world.machines[1].wipe()
            for machine in world.machines { machine.start() }
            try world.run(for: 15 * second)
            try world.expect(world.health(of: id)?.isHealthy == true, "a repair without a wait")
            for number in world.holders(of: id) {
                try world.expect(world.contents(id, on: number) == wanted, "all files")
            }
        }
    }

    @Test func theLastOfTwoDisksAnswersReadsAfterARestart() {
        World.play(racks: [2], catching: [.diskServer]) { world in
            let id = try world.makeDiskVolume(1, on: [0, 1])
            try world.loseSecondDisk()
            try world.expect(world.answersAlone(id), "confirmed reads")
            try world.expect(try !world.attempt(0, in: id, on: 0), "no change with one copy")
            world.machines[1].server?.outage.end()
            try world.waitForOrder(id, on: [0, 1])
        }
    }

    @Test func aDiskFromBeforeTheLastEpochAnswersNoReadsAlone() {
        World.play(racks: [2], catching: [.roles]) { world in
            let id = try world.makeDiskVolume(1, on: [0, 1])
            world.machines[0].takeBackup()
            world.machines[1].stop()
            world.machines[1].start()
            try world.waitForOrder(id, on: [0, 1])
            try world.put(0, in: id, on: 0)
            world.machines[1].server?.outage.begin(.allCalls)
            try world.run(for: 15 * second)
            if let backup = world.machines[0].backup { world.machines[0].restore(backup) }
            world.machines[0].start()
            try world.run(for: 15 * second)
            try world.expect(!world.answersAlone(id), "no confirmed reads of old files")
        }
    }

    @Test(arguments: [false, true]) func aDegradedVolumeTakesItsOldDiskBack(restarts: Bool) {
        World.play(racks: [2], repairDelay: .seconds(900), catching: [.lostResumption]) { world in
            let id = try world.makeDiskVolume(1, on: [0, 1])
            try world.loseSecondDisk()
            // These are the requests of `weed volume degrade`.
            try world.perform(.accept(nil), for: id)
            try world.perform(.degrade(to: world.key(0)), for: id)
            try world.put(0, in: id, on: 0)
            try world.delete(1, in: id, on: 0)
            try world.expect(world.health(of: id)?.isHealthy == false, "no healthy verdict")
            let wanted = world.contents(id, on: 0)
            if restarts {
                world.machines[0].stop()
                world.machines[0].start()
            }
            world.machines[1].server?.outage.end()
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.contents(id, on: 1) == wanted, "the changes on both disks")
        }
    }

    @Test func newMastersLearnThatADegradedVolumeWantsTwoCopies() {
        World.play(racks: [2], repairDelay: .seconds(900)) { world in
            let id = try world.makeDiskVolume(1, on: [0, 1])
            try world.loseSecondDisk()
            try world.perform(.accept(nil), for: id)
            try world.perform(.degrade(to: world.key(0)), for: id)
            try world.put(0, in: id, on: 0)
            for machine in world.machines { machine.stop() }
            world.recoverMasters(from: MasterState())
            world.machines[0].start()
            try world.run(for: 20 * second)
            try world.put(1, in: id, on: 0)
            try world.expect(world.register.catalog[id]?.replication.copies == 2, "the setting")
            world.machines[1].wipe()
            world.machines[1].start()
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.machines[0].server?.status(id)?.goal == nil, "no goal any more")
        }
    }

    @Test func aVolumeIsDegradedBesideADiskThatTakesNoWrites() {
        World.play(racks: [2], repairDelay: .seconds(900)) { world in
            let id = try world.makeDiskVolume(1, on: [0, 1])
            world.machines[1].server?.outage.begin(.writes)
            try world.expect(try !world.attempt(0, in: id, on: 0), "no change with one copy")
            try world.perform(.degrade(to: world.key(0)), for: id)
            for key in 0..<3 {
                try world.put(key, in: id, on: 0)
                try world.run(for: 20 * second)
            }
            let wanted = world.contents(id, on: 0)
            world.machines[1].server?.outage.end()
            try world.waitForOrder(id, on: [0, 1])
            try world.expect(world.contents(id, on: 1) == wanted, "the changes on both disks")
        }
    }
}

extension World {
    fileprivate func makeDiskVolume(_ replication: UInt8, on numbers: [Int]) throws -> VolumeID {
        for machine in machines { machine.isDiskServer = true }
        return try makeVolume(replication, on: numbers)
    }

    /// Lets the second disk fail, and restarts the server of the first.
    fileprivate func loseSecondDisk() throws {
        machines[1].server?.outage.begin(.allCalls)
        try run(for: 15 * second)
        machines[0].stop()
        machines[0].start()
        try run(for: 15 * second)
    }

    fileprivate func answersAlone(_ id: VolumeID) -> Bool {
        guard let server = machines[0].server, let volume = server.volumes[id] else { return false }
        return server.host.reads.rule(of: volume) == .local
    }
}
