import Model
import Platform
import Synchronization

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
    private(set) var hasOccurred = false

    init(of server: Server) { self.server = server }

    private var disk: SimulatedDisk { server.machine.disk }
    var isFailing: Bool { disk.state.withLock { $0.outage != nil } }
    var isNoticed: Bool { health.hasFailed }
    /// Whether the server has had time to notice that its disk cannot be read.
    var isOverdue: Bool { isFailing && failingTicks > Self.noticeLimit }

    func begin(_ kind: SimulatedDisk.Outage) {
        hasOccurred = true
        disk.state.withLock { $0.outage = kind }
    }
    func end() { disk.state.withLock { $0.outage = nil } }

    /// Runs `body` as if the disk worked, so that the oracle can see what it holds.
    func bypassed<R>(_ body: () -> R) -> R {
        let kind = disk.state.withLock { $0.outage.take() }
        defer { disk.state.withLock { $0.outage = kind } }
        return body()
    }

    func tick() -> DirectoryHealth.Change? {
        failingTicks = isFailing ? failingTicks + 1 : 0
        return health.tick(period: server.world.plant == .idleProbe ? 0 : Self.probeSeconds) {
            let identity = SimulatedFile(
                path: "vol_dir.uuid", inode: Inode(durable: [1]), disk: disk)
            return [ReadProbe(samples: [.open(identity)])]
        }
    }
}
