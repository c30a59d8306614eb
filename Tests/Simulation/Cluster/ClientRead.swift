import Model

@testable import Needles
@testable import Replication

/// A read at one server, which carries out the same ``ReadStep``s as a volume server.
struct ClientRead: Sendable {
    enum Reply: Equatable {
        case found(Content)
        /// An HTTP status, or `nil` if the server did not respond.
        case miss(Int?, storedEpoch: UInt64? = nil)
    }

    let key: Int
    let id: VolumeID
    let server: Server
    private let mayForward: Bool
    private let respond: @Sendable (Reply) -> Void
    /// The key's ``History/Key/floor`` when the read arrived.
    private let floor: Ticks?

    init(
        key: Int, id: VolumeID, server: Server, mayForward: Bool = true,
        respond: @escaping @Sendable (Reply) -> Void
    ) {
        self.key = key
        self.id = id
        self.server = server
        self.mayForward = mayForward
        self.respond = respond
        floor = server.world.oracle.volumes[id]?.keys[key].floor
    }

    private var world: World { server.world }

    func start() {
        guard let volume = server.volumes[id] else { return respond(.miss(503)) }
        server.host.reads.awaitRule(of: volume) { rule in
            server.after(0, orElse: { respond(.miss(nil)) }) {
                perform(.first(under: rule, mayForward: mayForward), in: volume)
            }
        }
    }

    private func perform(_ step: ReadStep, in volume: Volume) {
        guard server.isAlive, server.volumes[id] === volume else { return respond(.miss(nil)) }
        switch step {
        case .readLocally(let isConfirmed): read(volume, isConfirmed: isConfirmed)
        case .ask(let detour):
            ask(machines(detour.peers)[...], after: ReadMisses()) {
                perform(.after($0, from: detour), in: volume)
            }
        case .notFound: respond(.miss(404))
        case .failed: respond(.miss(500))
        case .unavailable(let epoch):
            respond(.miss(503, storedEpoch: world.plant == .newerEpoch ? nil : epoch))
        }
    }

    private func machines(_ peers: ReadDetour.Peers) -> [Machine] {
        guard case .known(let urls) = peers else {
            return world.lookup(id).filter { $0 !== server.machine }
        }
        guard let first = world.pick(from: urls) else { return [] }
        return ([first] + urls.filter { $0 != first }).map { world.machine(at: $0) }
    }

    private func ask(
        _ peers: ArraySlice<Machine>, after misses: ReadMisses,
        otherwise: @escaping @Sendable (ReadMisses) -> Void
    ) {
        guard let machine = peers.first else { return otherwise(misses) }
        let take = { @Sendable (reply: Reply) -> Void in
            guard case .miss(let status, let epoch) = reply else { return respond(reply) }
            var misses = misses
            misses.add(status: status, storedEpoch: epoch)
            ask(peers.dropFirst(), after: misses, otherwise: otherwise)
        }
        guard let peer = machine.server,
            world.isOpen(from: server.machine.number, to: machine.number)
        else { return take(.miss(nil)) }
        world.coverage.count("proxied reads")
        peer.after(millisecond, orElse: { take(.miss(nil)) }) {
            ClientRead(key: key, id: id, server: peer, mayForward: false, respond: take).start()
        }
    }

    private func read(_ volume: Volume, isConfirmed: Bool) {
        let content = content(in: volume)
        let host = server.host
        if let content {
            world.checkRead(
                content, key: key, of: id, on: server, isConfirmed: isConfirmed, floor: floor)
        }
        switch content {
        case nil, .damaged?:
            perform(host.reads.step(afterErrorIn: volume, mayForward: mayForward), in: volume)
        case .absent?:
            let next = host.reads.step(
                afterMissing: NeedleKey(key + 1), in: volume, isConfirmed: isConfirmed,
                mayForward: mayForward)
            perform(next, in: volume)
        case let file?: respond(.found(file))
        }
    }

    /// Returns what the replica has under the key, or `nil` if it cannot tell.
    private func content(in volume: Volume) -> Content? {
        guard !volume.mayBeOutdated(NeedleKey(key + 1)) else {
            world.coverage.count("reads refused for a gap")
            return nil
        }
        do {
            let needle = try volume.read(NeedleKey(key + 1), cookie: Oracle.cookie)
            return world.checked(Content(needle), key: key, of: id)
        } catch  where error.isBaseUnreachable {
            world.coverage.count("reads without a base")
            return nil
        } catch  where server.outage.isUnreadable {
            return nil
        } catch {
            world.coverage.count("reads of damaged files")
            world.shards.checkDamage(of: id)
            return .damaged
        }
    }
}
