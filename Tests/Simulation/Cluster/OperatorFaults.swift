import Allocation
import Model
import Platform
import ReplicaControl
import Synchronization

@testable import Cluster
@testable import DiskSupport
@testable import Needles
@testable import Replication

/// What operators do with disks, snapshots and settings behind the cluster's back.
struct OperatorFaults {
    let world: World

    /// Returns whether the fault was possible.
    func inject(_ fault: Disturbance, _ id: VolumeID, on machine: Machine) -> Bool {
        guard let server = machine.server, server.isAlive else { return false }
        let duration = world.faultDuration
        switch fault {
        case .restoreWithCatalog: return restoreWithCatalog(machine, duration)
        case .restoreMembers: return restoreTwo(of: id)
        case .clone: return clone(id, from: machine, duration)
        case .foreignDisk:
            guard world.oracle.volumes[id]?.ttl == 0 else { return false }
            insertForeignDisk(with: id, into: machine)
            machine.start(after: duration)
        case .lateDisk:
            guard machine.removedDisk == nil else { return false }
            machine.removeDisk()
            machine.start(after: millisecond)
            world.timeline.after(duration) { machine.returnDisk() }
        case .retireDirectory:
            guard machine.directories.count > 1 else { return false }
            machine.retireSecondDirectory()
            machine.start(after: duration)
        case .gracefulStop:
            server.announceStop()
            server.after(world.pick(1...1000) * millisecond) { [world] in
                machine.stop()
                machine.start(after: world.isFaulty ? duration : 0)
            }
        case .diskOutage:
            server.outage.begin(world.pick(from: SimulatedDisk.Outage.allCases) ?? .reads)
            server.after(3 * duration) { server.outage.end() }
        case .badSector:
            if let buckets = world.buckets {
                return buckets.checker.damage(id, on: server, wholeSector: true)
            }
            return server.outage.spoilSector(of: world.pick(0...History.keyCount - 1), in: id)
        case .wrongKey: machine.wrongKey = (since: world.now, until: world.now + 4 * duration)
        default: return false
        }
        return true
    }

    /// A `weed server` keeps the master's state on its data disk, so one snapshot has both.
    func restoreWithCatalog(_ machine: Machine, _ duration: Ticks) -> Bool {
        guard let backup = machine.usableBackup else { return false }
        // Real volume servers refuse masters from before a forced recovery, by their recovery number.
        guard backup.masters.catalog.authority == world.register.catalog.authority else {
            return false
        }
        machine.restore(backup)
        world.restoreMasters(backup.masters, after: duration)
        machine.start(after: duration)
        return true
    }

    private func restoreTwo(of id: VolumeID) -> Bool {
        let machines = world.machines.filter { $0.has(id) && $0.usableBackup != nil }
        guard machines.count > 1 else { return false }
        for machine in machines.shuffled(using: &world.generator).prefix(2) {
            machine.usableBackup.map(machine.restore)
            machine.start(after: world.faultDuration)
        }
        return true
    }

    /// Copies every file of a replica, as rsync would, to a server that is stopped for that.
    private func clone(_ id: VolumeID, from source: Machine, _ duration: Ticks) -> Bool {
        guard source.server?.volumes[id] != nil, world.oracle.volumes[id]?.isPublished == true,
            let target = world.pick(
                from: world.machines.filter { !$0.has(id) && $0.server?.isAlive == true })
        else { return false }
        target.receiveFiles(of: id, from: source)
        target.start(after: duration)
        return true
    }

    /// Leaves the machine stopped, with a disk on which another cluster has a volume of the same number.
    func insertForeignDisk(with id: VolumeID, into machine: Machine) {
        machine.wipe()
        addForeignVolume(id, to: machine)
    }

    /// The same for the files of one volume, in a directory that keeps its id.
    func replaceWithForeignFiles(_ id: VolumeID, on machine: Machine) {
        try? machine.server?.remove(id, isForced: true)
        machine.stop()
        addForeignVolume(id, to: machine)
    }

    private func addForeignVolume(_ id: VolumeID, to machine: Machine) {
        let builder = Server(machine)
        let file = world.oracle.inventForeignFile(in: id)
        guard
            let volume = try? Volume.create(
                paths: machine.paths(id), environment: builder.engine, diskID: 0, diskType: "",
                replication: .single, ttl: .none, preallocate: 0)
        else { return }
        volume.write(NeedleKey(file.key + 1), cookie: Oracle.cookie, file.content) { _ in }
        try? volume.updateReplicaFile { file in
            file = ReplicaFile(directory: DirectoryID("another cluster's").bits, wasActive: true)
            file?.epoch = world.generator.next()
            return true
        }
        volume.close()
        world.noteRollback(of: machine)
        world.losses.noteForeignFile(file, on: machine)
    }
}
