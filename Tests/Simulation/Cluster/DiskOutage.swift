import Model
import Platform
import Locks

@testable import DiskSupport
@testable import Needles

/// A server's disk that fails under it, and the real ``DirectoryHealth`` that has to notice.
///
/// The directories of a machine share one simulated disk, so they fail together. An outage ends
/// with the process at the latest, because a server without a readable directory does not start.
final class DiskOutage {
    private static let probeSeconds = 3
    /// The ticks of the server within which a failure has to be reported.
    private static let noticeLimit = probeSeconds + 2

    private unowned let server: Server
    private let health = DirectoryHealth()
    private var failingTicks = 0

    init(of server: Server) { self.server = server }

    private var disk: SimulatedDisk { server.machine.disk }
    var isFailing: Bool { disk.state.withLock { $0.outage != nil } }
    var isNoticed: Bool { health.hasFailed }
    /// Whether the server has had time to notice that its disk cannot be read.
    var isOverdue: Bool { isUnreadable && failingTicks > Self.noticeLimit }
    var isUnreadable: Bool { disk.state.withLock { ($0.outage ?? .writes) != .writes } }

    func begin(_ kind: SimulatedDisk.Outage) { disk.state.withLock { $0.outage = kind } }
    func end() { disk.state.withLock { $0.outage = nil } }

    /// Makes the sector unreadable in which a file begins; returns whether that was possible.
    ///
    /// The superblock's sector is spared, and so is the last one, which the next write would replace.
    func spoilSector(of key: Int, in id: VolumeID) -> Bool {
        guard let volume = server.volumes[id], (try? volume.checkpoint()) != nil,
            let before = server.contents(id), server.readings[id]?.places[key] == nil,
            let offset = server.readings[id]?.offsets[key],
            case let (data, end) = volume.state.withLock({ ($0.generation.data, $0.end) }),
            let inode = (data.localFile as? SimulatedFile)?.inode,
            inode.badRange.withLock({ $0.isEmpty })
        else { return false }
        let start = (data.thin?.localOffset(offset) ?? offset) / ReadProbe.sector * ReadProbe.sector
        guard start > 0, start + ReadProbe.sector <= (data.thin?.localOffset(end) ?? end) else {
            return false
        }
        inode.badRange.withLock { $0 = start..<start + ReadProbe.sector }
        server.readings[id] = nil
        let world = server.world
        for key in before.indices where server.contents(id)?[key] != before[key] {
            world.tell("key \(key), \(before[key]), is in a bad sector")
            world.oracle.volumes[id]?.keys[key].damagedAt = world.now
        }
        world.losses.noteFault(of: id, on: server.machine)
        world.coverage.count("bad sectors")
        return true
    }

    /// Runs `body` as if the disk worked, so that the oracle can see what it holds.
    func bypassed<R>(_ body: () -> R) -> R {
        let kind = disk.state.withLock { $0.outage.take() }
        defer { disk.state.withLock { $0.outage = kind } }
        return body()
    }

    func tick() -> DirectoryHealth.Change? {
        failingTicks = isUnreadable ? failingTicks + 1 : 0
        return health.tick(period: server.world.plant == .idleProbe ? 0 : Self.probeSeconds) {
            let identity = SimulatedFile(
                path: "vol_dir.uuid", inode: Inode(durable: [1]), disk: disk)
            return [ReadProbe(samples: [.open(identity)])]
        }
    }
}
