import Allocation
import Cluster
import Model
import ReplicaControl

/// The target of a drain: a whole server, or one of its directories.
struct DrainTarget: Sendable, Hashable {
    /// The server's persistent id.
    let server: String
    /// The index of the directory; `nil` for the whole server.
    let directory: Int?
    /// The ids (see ``DrainKey``) that can stand for this target in the masters' list of drains.
    ///
    /// There is at least one. The target is being drained if the committed list contains any of
    /// them.
    let keys: [DirectoryID]

    var key: DirectoryID { keys[0] }
}

extension Topology {
    /// Returns the possible drain targets of a server: the server itself and each usable directory.
    func drainTargets(_ server: ServerNode) -> [DrainTarget] {
        let keys = DrainKey.server(id: server.id, directories: server.directoryNames)
        return [DrainTarget(server: server.id, directory: nil, keys: keys)]
            + server.disks.enumerated().filter { !$1.isEmpty }.map {
                DrainTarget(server: server.id, directory: $0, keys: [DrainKey.directory($1)])
            }
    }

    /// Returns the active drains of a server and its directories.
    func activeDrains(_ server: ServerNode) -> [DrainTarget] {
        let drains = drains
        if drains.isEmpty { return [] }
        return drainTargets(server).filter { $0.keys.contains(where: drains.contains) }
    }

    /// Replaces the list of drains, and updates every server to match.
    mutating func setDrained(_ drains: [DirectoryID]) {
        self.drains = drains
        for (key, places) in servers.values.map({ ($0.key, activeDrains($0)) }) {
            withServer(key) { $0.drains = places }
        }
    }

    /// Returns the ids of a server's directories that are being drained.
    func drainedDirectories(of id: String) -> Set<String> {
        serverKey(id).flatMap(servers.index(forKey:)).map { servers.values[$0].drainedDirectories }
            ?? []
    }
}

extension ServerNode {
    fileprivate var drainedDirectories: Set<String> {
        Set(drains.compactMap { $0.directory.map { disks[$0] } })
    }

    /// Whether a drain keeps new volumes off the whole server.
    ///
    /// The leader cannot choose the directory of a new volume. A drain of one directory therefore
    /// blocks the whole server until the server confirms that it creates no volumes there.
    package var isDrained: Bool {
        guard !drains.isEmpty else { return false }
        let closed = condition.closedDirectories.intersection(directories)
        return drains.contains { $0.directory == nil } || !drainedDirectories.isSubset(of: closed)
            || closed == directories
    }

    /// Returns the path of a directory, or an empty string if the server did not report it.
    func path(_ directory: Int) -> String {
        paths.indices.contains(directory) ? paths[directory] : ""
    }
}
