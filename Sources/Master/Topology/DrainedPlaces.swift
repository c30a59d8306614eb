import Allocation
import Model
import Wire

/// A server, or one of its directories, that volumes leave for good.
struct DrainPlace: Sendable, Hashable {
    /// The lasting id of the server.
    let server: String
    /// The number of the directory; `nil` for all of the server.
    let directory: Int?
    /// What the masters agree on.
    let mark: PlaceID
}

/// What is left on a place that is being drained.
struct DrainRest: Sendable {
    /// Volumes that count, with their bytes.
    var volumes: [(id: VolumeID, bytes: UInt64)] = []
    /// What else has to be looked at before the place can be removed.
    var problems: [String] = []

    var bytes: UInt64 { volumes.reduce(0) { $0 + $1.bytes } }
}

extension Topology {
    /// All that a server could be drained of: itself, and each directory.
    func drainPlaces(_ server: ServerNode) -> [DrainPlace] {
        // the id of a server may be that of its first directory
        let whole = DrainPlace(
            server: server.id, directory: nil, mark: PlaceID("server \(server.id)"))
        return [whole]
            + server.disks.enumerated().filter { !$1.isEmpty }.map {
                DrainPlace(
                    server: server.id, directory: $0, mark: PlaceID("directory \($1)"))
            }
    }

    /// Those of them that are being drained.
    func drainMarks(_ server: ServerNode) -> [DrainPlace] {
        guard let marks = known.marks[VolumeHolders.drained] else { return [] }
        return drainPlaces(server).filter { marks.contains($0.mark) }
    }

    /// From now on these places are drained, and no others.
    mutating func setDrained(_ marks: Set<PlaceID>) {
        known.set(marks, of: VolumeHolders.drained)
        for (key, server) in servers {
            let places = drainMarks(server)
            withServer(key) { $0.drained = places }
        }
    }

    /// Ids of the directories that a server is to put no new volumes into.
    func drainedDirectories(of id: String) -> Set<String> {
        serverKey(id).flatMap { servers[$0]?.drainedDirectories } ?? []
    }

    /// What a place still has.
    func rest(of place: DrainPlace) -> DrainRest {
        var rest = DrainRest()
        guard let key = serverKey(place.server), let server = servers[key] else { return rest }
        for (id, held) in server.volumes
        where place.directory.map({ $0 == Int(held.info.diskID) }) ?? true {
            guard let entry = volumes[id] else { continue }
            switch entry.old[server.id] {
            case nil: rest.volumes.append((id, held.info.size))
            // all its files are on the others
            case .spare: break
            case .unreviewed, .reviewed:
                if isOld(entry) {
                    rest.volumes.append((id, held.info.size))
                } else if !entry.isMoving {
                    rest.problems.append(
                        "volume \(id): stale replica that may have unique files; the master logs "
                            + "the result of comparing it")
                }
            }
        }
        rest.volumes.sort { $0.id < $1.id }
        if !server.opening.isEmpty {
            rest.problems.append("\(server.opening.count) volumes are not served yet")
        }
        if place.directory == nil, !server.shards.volumes.isEmpty {
            rest.problems.append(
                "shards of \(server.shards.volumes.count) erasure-coded volumes: move them with "
                    + "the SeaweedFS shell")
        }
        let names = place.directory.map(server.path).map { [$0, ProblemPlace.volumes(in: $0)] }
        for (path, problem) in server.problems.sorted(by: { $0.key < $1.key })
        where names?.contains(path) ?? true {
            // a full disk keeps nothing from being moved away
            if !problem.contains("below -minFreeSpace") {
                rest.problems.append("\(path): \(problem)")
            }
        }
        return rest
    }
}

extension ServerNode {
    fileprivate var drainedDirectories: Set<String> {
        Set(drained.compactMap { $0.directory.map { disks[$0] } })
    }

    /// Whether a drain keeps new volumes off all of it.
    ///
    /// The server chooses the directory, so that of one directory does until it says that it knows.
    var isDrained: Bool {
        guard !drained.isEmpty else { return false }
        return drained.contains { $0.directory == nil } || !drainedDirectories.isSubset(of: closed)
            || closed == directories
    }

    /// The path of a directory; empty when the server does not tell.
    func path(_ directory: Int) -> String {
        paths.indices.contains(directory) ? paths[directory] : ""
    }
}
