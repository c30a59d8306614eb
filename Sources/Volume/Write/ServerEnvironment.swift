import Access
import HTTPClient
import Model
import Needles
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
    private let copies: Copies
    private let directories: Directories
    private let loops: Loops
    private let access: AccessControl
    private let start = ContinuousClock.now
    private let observer = Mutex<(@Sendable () -> Void)?>(nil)

    init(
        store: VolumeStore, copies: Copies, directories: Directories, loops: Loops,
        access: AccessControl
    ) {
        self.access = access
        self.store = store
        self.copies = copies
        self.directories = directories
        self.loops = loops
        channels = PeerChannels(loops: loops)
    }

    /// Sets who hears that a heartbeat is due; `nil` lets go of it.
    func observe(_ observer: (@Sendable () -> Void)?) {
        self.observer.withLock { $0 = observer }
        copies.hintLog.observe(observer)
    }

    func volume(_ id: VolumeID) -> Volume? { store.volume(id) }

    func directoryID(of volume: Volume) -> String { store.directoryIDs[volume.directory] }

    /// The check takes the way of a change, with its token, but names no volume, so any member answers "wrong epoch".
    func check(_ peer: String, _ completion: @escaping @Sendable (String?) -> Void) {
        let (loop, mutation) = (
            loops.next(), Mutation(.check, FileID(volume: 0, key: 1, cookie: 0))
        )
        loop.execute { [self] in
            let request = MemberMessage.request(
                mutation, ChangeStamp(epoch: 0, version: 0), to: peer,
                token: access.policy.writeTokens.sign(mutation.id.description, for: .server),
                pool: directories.shared, on: loop)
            copies.client.send(request, on: loop) { result in
                switch result.map({ MemberMessage.reply($0, to: mutation) }) {
                case .success(.refused(let reason)), .success(.failed(let reason)):
                    completion(reason)
                case .success: completion(nil)
                case .failure(let error): completion(error.description)
                }
            }
        }
    }

    func delete(_ id: VolumeID) throws {
        // First, so that requests which other servers still send here are forwarded.
        copies.holders.forget(id, hasLeft: true)
        try store.deleteReplica(id)
        dropHints(of: id)
    }

    func hints(of id: VolumeID) -> Int { copies.hintLog.hintCount(of: id) }

    func dropHints(of id: VolumeID) { copies.hintLog.dropHints(of: id) }

    func statusChanged() { observer.withLock { $0 }?() }

    func run<R: Sendable>(
        for id: VolumeID, isLong: Bool, _ work: @escaping @Sendable () throws -> R
    ) async throws(StepError) -> R {
        do {
            return try await directories.pool(isLong ? \.scan : \.disk, of: id).run(work)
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

    var now: Duration { ContinuousClock.now - start }

    var wallClock: UInt64 { WallClock.nanoseconds }

    func random() -> UInt64 { .random(in: .min ... .max) }
}
