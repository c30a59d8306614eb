import Allocation
import Glibc
import Model
import Locks

@testable import DiskSupport
@testable import Needles

/// Something that happens to one machine in an ordinary year, and must not need an operator.
enum OrdinaryEvent: CaseIterable {
    case serverStops, diskStops, diskFills, diskTurnsReadOnly, diskIsReplaced
    /// All machines lose power, and this one does not start with the others.
    case powerCut
    /// The disk fails a sync, and all writes for about a second.
    case diskHiccups
    /// The server restarts, and finds the start of its data files zeroed.
    case firstBlocksAreLost
    /// The machine crashes, and has had the only master's state, which `weed raft adopt` replaces.
    case masterIsLost

    /// Whether the server goes on running with replicas that it cannot write to.
    var isDegradation: Bool { self == .diskFills || self == .diskTurnsReadOnly }

    /// The time within which a volume with two other members takes changes again.
    var pauseLimit: Ticks { (self == .powerCut || self == .masterIsLost ? 60 : 15) * second }

    func begin(on machine: Machine) {
        let world = machine.world
        switch self {
        case .serverStops: machine.cutPower()
        case .diskStops: machine.server?.outage.begin(.allCalls)
        case .diskHiccups:
            let disk = machine.disk
            disk.state.withLock { state in
                state.failNextSync = EIO
                state.outageAfterFailedSync = .writes
            }
            world.timeline.after(world.pick(500...4000) * millisecond) {
                disk.state.withLock { state in
                    state.failNextSync = nil
                    state.outageAfterFailedSync = nil
                    state.outage = nil
                }
            }
        case .firstBlocksAreLost:
            let ids = machine.server?.openVolumes.map(\.id) ?? []
            machine.stop()
            for id in ids { machine.loseFirstBlock(of: id) }
            machine.start(after: second)
        case .masterIsLost:
            machine.crash()
            world.recoverMasters(from: MasterState())
            machine.start(after: world.pick(1...8) * second)
        case .diskFills:
            _ = machine.server?.space.close("the disk is full")
            let hasNoByteLeft = world.chance(50)
            machine.disk.state.withLock { $0.isFull = hasNoByteLeft }
        case .diskTurnsReadOnly:
            machine.server?.hasReadOnlyDisk = true
            _ = machine.server?.space.close("the file system is read-only")
            machine.disk.state.withLock { $0.isFull = true }
            for volume in machine.server?.openVolumes ?? [] {
                volume.state.withLock { $0.restrictions[.fault] = .init(reason: "a write failed") }
            }
        case .diskIsReplaced:
            machine.wipe()
            machine.start(after: second)
        case .powerCut:
            world.elect(after: world.pick(1...8) * second)
            for other in world.machines {
                other.cutPower()
                if other !== machine { other.start(after: world.pick(1...8) * second) }
            }
        }
        machine.server?.statusChanged()
    }

    /// Gives the cluster the machine back, with the files that it had.
    func end(on machine: Machine) {
        machine.world.makeRoom(on: machine)
        machine.server?.outage.end()
        // Status asks for a restart, because a file system is made writable by mounting it again.
        if self == .diskTurnsReadOnly { machine.crash() }
        machine.start()
    }
}
