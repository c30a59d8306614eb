import HTTPClient
import Log
import Model
import Needles
import Platform
import Sockets
import Synchronization
import Wire

/// What a volume server needs to keep copies on other servers equal.
final class Copies: Sendable {
    let client: HTTPClient
    let holders: LocationCache
    let hintLog: HintLog
    let instruments = Instruments()
    /// Own address, once the server is bound.
    private let address: AddressBox

    /// The address of a server that learns its port late.
    private final class AddressBox: Sendable {
        let value = Mutex("")
    }

    /// Opens the hint log, in the first of the directories that takes it.
    ///
    /// Blocks.
    init(
        directories: [String], disk: any Disk, loops: Loops, pool: WorkerPool,
        master: (any MasterPeer)?, logger: Logger
    ) throws {
        let box = AddressBox()
        address = box
        client = HTTPClient(loops: loops)
        holders = LocationCache(master: master) { box.value.withLock { $0 } }
        hintLog = try Copies.openHintLog(directories, disk, pool, logger)
    }

    private static func openHintLog(
        _ directories: [String], _ disk: any Disk, _ pool: WorkerPool, _ logger: Logger
    ) throws -> HintLog {
        var rest = directories[...]
        while true {
            let directory = rest.removeFirst()
            do {
                return try HintLog(
                    in: directory, others: directories.filter { $0 != directory }, disk: disk,
                    pool: pool, logger: logger)
            } catch {
                guard !rest.isEmpty else { throw error }
                logger.error("cannot store hints in \(directory): \(error)")
            }
        }
    }

    /// This server's own address.
    var ownAddress: String { address.value.withLock { $0 } }

    /// Tells which address is this server's own.
    func setAddress(_ own: String) { address.value.withLock { $0 = own } }
}
