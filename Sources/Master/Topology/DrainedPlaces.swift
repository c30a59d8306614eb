import Allocation
import Cluster
import Model
import ReplicaControl

/// A server, or one of its directories, that volumes leave for good.
struct DrainPlace: Sendable, Hashable {
    /// The lasting id of the server.
    let server: String
    /// The number of the directory; `nil` for all of the server.
    let directory: Int?
    /// What the masters agree on, at least one; any of them means that it is drained.
    let marks: [DirectoryID]

    var mark: DirectoryID { marks[0] }
}

extension Topology {
    /// All that a server could be drained of: itself, and each directory.
    func drainPlaces(_ server: ServerNode) -> [DrainPlace] {
        let marks = DrainMark.server(id: server.id, directories: server.directoryNames)
        return [DrainPlace(server: server.id, directory: nil, marks: marks)]
            + server.disks.enumerated().filter { !$1.isEmpty }.map {
                DrainPlace(server: server.id, directory: $0, marks: [DrainMark.directory($1)])
            }
    }

    /// Returns the active drains of a server and its directories.
    func activeDrains(_ server: ServerNode) -> [DrainPlace] {
        let drains = drains
        if drains.isEmpty { return [] }
        return drainPlaces(server).filter { $0.marks.contains(where: drains.contains) }
    }

    /// From now on these places are drained, and no others.
    mutating func setDrained(_ drains: [DirectoryID]) {
        legacyMembership.set(drains, of: LegacyMembership.drained)
        for (key, places) in servers.values.map({ ($0.key, activeDrains($0)) }) {
            withServer(key) { $0.drains = places }
        }
    }

    /// Ids of the directories that a server is to put no new volumes into.
    func drainedDirectories(of id: String) -> Set<String> {
        serverKey(id).flatMap(servers.index(forKey:)).map { servers.values[$0].drainedDirectories }
            ?? []
    }
}

extension ServerNode {
    fileprivate var drainedDirectories: Set<String> {
        Set(drains.compactMap { $0.directory.map { disks[$0] } })
    }

    /// Whether a drain keeps new volumes off all of it.
    ///
    /// The server chooses the directory, so that of one directory does until it says that it knows.
    var isDrained: Bool {
        guard !drains.isEmpty else { return false }
        return drains.contains { $0.directory == nil } || !drainedDirectories.isSubset(of: closed)
            || closed == directories
    }

    /// The path of a directory; empty when the server does not tell.
    func path(_ directory: Int) -> String {
        paths.indices.contains(directory) ? paths[directory] : ""
    }
}
