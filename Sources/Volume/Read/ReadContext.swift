import Access
package import Images
import Log
import Model
import Needles
import Platform
import Replication
package import Locks

/// The dependencies and settings that all reads of a server share.
package final class ReadContext: Sendable {
    let store: VolumeStore
    /// Determines whether a local replica may be stale.
    let replicas: ReplicaHost
    /// Threads for reads that may block on a disk.
    let directories: Directories
    let access: AccessControl
    /// How reads of volumes on other servers are handled.
    let readMode: ReadMode
    let serverHeader: String
    /// The preformatted headers that start every response of `ReadPath.serveDirectly`.
    let directLines: [UInt8]
    /// Finds the chunks of large files.
    let chunks: LocalChunkFetcher
    /// The locations of volumes; `nil` on a server without a master.
    let locationCache: LocationCache?
    /// Proxies reads to other servers; if `nil`, a read that needs proxying gets a 404.
    let forwarder: PeerReader?
    let unconverted: UnconvertedService
    /// Resizes images; `nil` if that is disabled.
    package let images: ImageProcessor?
    package let failures: ReadFailureLog
    let memory = DownloadMemory()

    init(
        store: VolumeStore, replicas: ReplicaHost, directories: Directories, access: AccessControl,
        readMode: ReadMode,
        serverHeader: String, locationCache: LocationCache?, logger: Logger,
        chunks: LocalChunkFetcher,
        forwarder: PeerReader?, unconverted: UnconvertedService, imageWorkers: Int
    ) {
        self.store = store
        self.replicas = replicas
        self.directories = directories
        self.access = access
        self.readMode = readMode
        self.serverHeader = serverHeader
        directLines =
            Array("Server: \(serverHeader)\r\n".utf8) + CrossOrigin.lines
            + Array("Accept-Ranges: bytes\r\n".utf8)
        self.chunks = chunks
        self.locationCache = locationCache
        self.forwarder = forwarder
        self.unconverted = unconverted
        images = imageWorkers > 0 ? ImageProcessor(workers: imageWorkers, logger: logger) : nil
        failures = ReadFailureLog(logger)
    }
}

/// Tracks failed reads, and logs each file only once however often it is requested.
package final class ReadFailureLog: Sendable {
    /// The maximum number of tracked files; at this limit the history is cleared.
    static let maxRemembered = 4096

    private struct Memory {
        var logged: Set<FileID> = []
        /// The offset and error message of each damaged record.
        var damaged: [FileID: (offset: UInt64, text: String)] = [:]
    }

    private let memory = Mutex(Memory())
    private let logger: Logger
    /// The number of reads that hit a damaged record.
    package let damagedReads = Atomic<UInt64>(0)
    /// The number of reads for which too few shards responded.
    package let unavailableReads = Atomic<UInt64>(0)

    init(_ logger: Logger) { self.logger = logger }

    /// Counts a read that lacked shards.
    ///
    /// It is not logged, because an outage affects many files.
    func noteUnavailable() { unavailableReads.add(1, ordering: .relaxed) }

    /// Records a failed read; logs it and returns `true` only for the file's first failure.
    @discardableResult
    func report(_ id: FileID, _ error: any Error) -> Bool {
        let isNew = memory.withLock { memory in
            if memory.logged.count >= ReadFailureLog.maxRemembered { memory = Memory() }
            if case .damaged(_, let offset, _, _)? = error as? NeedleError {
                memory.damaged[id] = (offset, "\(error)")
                damagedReads.add(1, ordering: .relaxed)
            }
            return memory.logged.insert(id).inserted
        }
        if isNew { logger.error("read of \(id) failed: \(error)") }
        return isNew
    }

    /// Returns the error message of each file that is still damaged, and forgets the repaired
    /// files.
    func damaged(in store: VolumeStore) -> [FileID: String] {
        let all = memory.withLock { $0.damaged }
        let healed = all.filter { id, damage in
            guard let volume = store.volume(id.volume) else { return true }
            // Read the file again, which throws if it is still damaged. If it is not in the page
            // cache, it counts as repaired only if a newer record has replaced the damaged one.
            switch try? volume.readCached(id.key, cookie: id.cookie) {
            case .found?, .notFound?: return true
            case .wouldBlock?: return volume.hasRecord(of: id.key, behind: damage.offset)
            case nil: return false
            }
        }.keys
        return memory.withLock { memory in
            for id in healed {
                memory.damaged[id] = nil
                _ = memory.logged.remove(id)
            }
            return memory.damaged.mapValues(\.text)
        }
    }
}
