import Allocation
import Cluster
import Model
import Locks

/// A connected server whose id, directory or address a newer heartbeat stream claims.
///
/// The newer stream may be the same server after a crash or a move, an empty replacement, or a
/// clone. Only asking the older stream can tell, because a dead machine closes no connection.
struct Rival: Sendable {
    let url: String
    let link: ServerLink
    /// The directories that both streams claim.
    let sharedDirectories: [String]
}

extension Topology {
    /// Returns the servers on older streams that have the id, a directory or the address of `server`.
    func rivals(of server: ServerIdentity, on connection: ConnectionID) -> [Rival] {
        let owners = server.directories.compactMap { directoryOwners[DirectoryID($0)] }
        let keys = Set(
            owners + servers.keys(at: server.url) + [serverKey(server.id)].compactMap { $0 })
        return keys.sorted().compactMap { key in
            guard let known = servers[key], known.link.connection < connection else { return nil }
            return Rival(
                url: known.url, link: known.link,
                sharedDirectories: known.directories.intersection(server.directories).sorted())
        }
    }
}

extension MasterCore {
    /// Asks the rivals of a new stream whether they are alive, and disconnects those that are not.
    ///
    /// Throws if a rival at the same address answers. A living rival at another address is left to
    /// ``Topology/checkIdentity(_:on:)``, which refuses the new stream.
    func challenge(_ rivals: [Rival], for server: ServerIdentity, on link: ServerLink)
        async throws(HeartbeatRefusal)
    {
        let living = await withTaskGroup(of: Rival?.self) { group in
            for rival in rivals {
                group.addTask {
                    if await rival.link.isAlive() { return rival }
                    self.disconnected(connection: rival.link.connection)
                    return nil
                }
            }
            return await group.reduce(into: [Rival]()) { if let rival = $1 { $0.append(rival) } }
        }
        guard let rival = living.first(where: { $0.url == server.url }) else { return }
        let new = "\(server.url) (from \(link.host))"
        let old = "\(rival.url) (from \(rival.link.host))"
        let refusal: HeartbeatRefusal =
            rival.sharedDirectories.isEmpty
            ? .duplicateAddress(url: new, other: old)
            : .duplicateDirectories(ids: rival.sharedDirectories, url: new, other: old)
        shared.withLock { $0.rejectedServers.note(refusal, of: server, link, now: .now) }
        throw refusal
    }
}
