import Access
import Images
internal import Log
internal import Model
internal import Needles
internal import Platform
import Replication
import Synchronization

/// What serving reads takes; one per server.
final class ReadContext: Sendable {
    /// The volumes here.
    let store: VolumeStore
    /// Says which of them may be stale.
    let replicas: ReplicaHost
    /// Threads for reads that may block on a disk.
    let directories: Directories
    let access: AccessControl
    /// What to do with volumes that are not here.
    let readMode: ReadMode
    /// The value of the `Server` header.
    let serverHeader: String
    /// The header lines that all direct answers begin with.
    let directLines: [UInt8]
    /// Finds the chunks of large files.
    let chunks: any ChunkFetcher
    /// Knows where other volumes are; `nil` on a server without a master.
    let locationCache: LocationCache?
    /// Fetches from other servers; without one, `proxy` answers 404 for what is not here.
    let forwarder: PeerReader?
    /// Resizes images; `nil` if that is disabled.
    let images: ImageProcessor?
    /// Where faults are told.
    let failures: ReadFailureLog

    init(
        store: VolumeStore, replicas: ReplicaHost, directories: Directories, access: AccessControl,
        readMode: ReadMode,
        serverHeader: String, locationCache: LocationCache?, logger: Logger,
        chunks: any ChunkFetcher,
        forwarder: PeerReader?, imageWorkers: Int
    ) {
        self.store = store
        self.replicas = replicas
        self.directories = directories
        self.access = access
        self.readMode = readMode
        self.serverHeader = serverHeader
        directLines = Array(
            "Server: \(serverHeader)\r\nAccess-Control-Allow-Origin: *\r\nAccept-Ranges: bytes\r\n"
                .utf8)
        self.chunks = chunks
        self.locationCache = locationCache
        self.forwarder = forwarder
        images = imageWorkers > 0 ? ImageProcessor(workers: imageWorkers, logger: logger) : nil
        failures = ReadFailureLog(logger)
    }
}

/// Tells of each damaged file once, however often clients ask for it.
final class ReadFailureLog: Sendable {
    /// Files remembered as told; then all are forgotten and may be told again.
    static let maxRemembered = 4096

    private struct Memory {
        var told: Set<FileID> = []
        /// Files whose bytes are not what was written, and what was found.
        var damaged: [FileID: (offset: UInt64, text: String)] = [:]
    }

    private let memory = Mutex(Memory())
    private let logger: Logger
    /// Reads that met a damaged record.
    let damagedReads = Atomic<UInt64>(0)

    /// An empty memory.
    init(_ logger: Logger) { self.logger = logger }

    /// Logs a failed read, unless the file was told of before.
    ///
    /// Returns whether it was logged.
    @discardableResult
    func report(_ id: FileID, _ error: any Error) -> Bool {
        let isNew = memory.withLock { memory in
            if memory.told.count >= ReadFailureLog.maxRemembered { memory = Memory() }
            if case .damaged(_, let offset, _, _)? = error as? NeedleError {
                memory.damaged[id] = (offset, "\(error)")
                damagedReads.add(1, ordering: .relaxed)
            }
            return memory.told.insert(id).inserted
        }
        if isNew { logger.error("read of \(id) failed: \(error)") }
        return isNew
    }

    /// Files that were damaged when a client asked for them and still are, and what was found in their place.
    func damaged(in store: VolumeStore) -> [FileID: String] {
        let all = memory.withLock { $0.damaged }
        let healed = all.filter { id, damage in
            guard let volume = store.volume(id.volume) else { return true }
            // one that is damaged throws, and what is not in memory stays what it was
            switch try? volume.readCached(id.key, cookie: id.cookie) {
            case .found?, .notFound?: return true
            case .wouldBlock?: return volume.hasRecord(of: id.key, behind: damage.offset)
            case nil: return false
            }
        }.keys
        return memory.withLock { memory in
            for id in healed { (memory.damaged[id], _) = (nil, memory.told.remove(id)) }
            return memory.damaged.mapValues(\.text)
        }
    }
}
