import HTTPClient
import Model
import Needles
import PeerCalls
import Platform
import RPC
import ReplicaControl
import Replication
import Sockets
import Synchronization

/// The volumes, threads, clocks and network that a server's ``ReplicaHost`` runs on.
final class ServerEnvironment: ReplicaEnvironment {
    let channels: PeerChannels
    private let store: VolumeStore
    private let hintLog: HintLog
    private let locationCache: LocationCache
    private let directories: Directories
    private let loops: Loops
    private let peers: PeerClient
    private let address: OwnAddress
    private let leader: (any LeaseGrantor)?
    private let clock = Stopwatch()
    private let observer = Callback<Void, Void>()

    init(
        store: VolumeStore, hintLog: HintLog, locationCache: LocationCache,
        directories: Directories, loops: Loops,
        peers: PeerClient, address: OwnAddress, leader: (any LeaseGrantor)?
    ) {
        self.address = address
        self.leader = leader
        self.peers = peers
        self.store = store
        self.hintLog = hintLog
        self.locationCache = locationCache
        self.directories = directories
        self.loops = loops
        channels = PeerChannels(loops: loops)
    }

    /// Sets or clears the closure that is called when a replica's status changes and needs a
    /// heartbeat.
    func observe(_ observer: (@Sendable () -> Void)?) {
        self.observer.set(observer)
        hintLog.observe(observer)
    }

    func volume(_ id: VolumeID) -> Volume? { store.volume(id) }

    func directoryID(of volume: Volume) -> String { store.directoryIDs[volume.directory] }

    /// Checks that a peer is reachable and accepts this server's tokens, and reports any error.
    ///
    /// The request names volume 0, which never exists, so a healthy peer responds "wrong epoch".
    func check(_ peer: String, _ completion: @escaping @Sendable (String?) -> Void) {
        let loop = loops.next()
        let id = FileID(volume: 0, key: 1, cookie: 0)
        loop.execute { [peers] in
            let stamp = ChangeStamp(epoch: 0, version: 0)
            peers.probe(peer, id, stamp, silenceTimeout: .zero, on: loop) { outcome, _ in
                switch outcome {
                case .failure(.refused(let reason)), .failure(.indeterminate(let reason)):
                    completion(reason)
                default: completion(nil)
                }
            }
        }
    }

    func probe(
        _ peer: String, in id: VolumeID, key: NeedleKey, _ stamp: ChangeStamp,
        _ completion: @escaping @Sendable (ChangeOutcome<Void>) -> Void
    ) {
        let loop = loops.next()
        let file = FileID(volume: id, key: key, cookie: 0)
        loop.execute { [peers] in
            peers.probe(peer, file, stamp, silenceTimeout: .zero, on: loop) { outcome, _ in
                completion(outcome)
            }
        }
    }

    func requestLease(
        on id: VolumeID, from peer: String, _ completion: @escaping @Sendable (LeaseGrant?) -> Void
    ) {
        let loop = loops.next()
        loop.execute { [self] in
            peers.requestLease(on: id, for: address.url, from: peer, on: loop, completion)
        }
    }

    func requestLease(
        fromLeader request: LeaseRequest, _ completion: @escaping @Sendable (LeaseGrant?) -> Void
    ) {
        Task { [leader] in completion(await leader?.requestLease(request)) }
    }

    func delete(_ id: VolumeID) throws {
        // Mark the volume as moved first, so that requests that other servers still send here are
        // forwarded.
        locationCache.forget(id, hasLeft: true)
        try store.deleteReplica(id)
        dropHints(of: id)
    }

    func beginMove(of volume: Volume, to directory: DirectoryID) throws -> VolumeMove {
        try store.beginMove(of: volume, to: directory)
    }

    func hints(of id: VolumeID) -> Int { hintLog.hintCount(of: id) }

    func dropHints(of id: VolumeID) { hintLog.dropHints(of: id) }

    func statusChanged() { observer() }

    func run<R: Sendable>(
        for id: VolumeID, isLong: Bool, _ work: @escaping @Sendable () throws -> R
    ) async throws(StepError) -> R {
        do {
            let pool = isLong ? directories.pool(\.scan, of: id) : directories.readers(of: id)
            return try await pool.run(work)
        } catch {
            throw StepError(error)
        }
    }

    func after(_ delay: Duration, _ work: @escaping @Sendable () -> Void) {
        let loop = loops.next()
        loop.execute { if delay > .zero { loop.after(delay, work) } else { work() } }
    }

    func read(_ read: PeerRead, from address: PeerAddress) async throws(StepError) -> PeerReadReply
    {
        try await channels.read(read, from: address)
    }

    var now: Duration { clock.elapsed }

    var wallClock: UInt64 { WallClock.nanoseconds }

    func random() -> UInt64 { .random(in: .min ... .max) }
}
