import Allocation
import Model
import ReplicaControl

/// Evens out the disks of one server, by moving replicas between them.
struct DiskBalance<Map: ClusterMap> {
    let planner: Planner<Map>
    let server: ConnectedServer
    /// The open directories that have a file system to themselves, the emptiest first.
    private let disks: [DiskRoom]

    init(_ planner: Planner<Map>, _ server: ConnectedServer, diskType: String) {
        self.planner = planner
        self.server = server
        let all =
            server.directories.count > 1
            ? planner.map.disks(of: server.key, diskType: diskType) : []
        disks = all.filter { disk in
            disk.directory.map { !planner.map.isDrained($0, of: server) } == true
                && all.count { $0.space.fileSystem == disk.space.fileSystem } == 1
        }.sorted { $0.fill() < $1.fill() }
    }

    /// The difference between the fullest and the emptiest disk, as a share of their sizes.
    var spread: Double { (disks.last?.fill() ?? 0) - (disks.first?.fill() ?? 0) }

    /// Plans to move the largest full replica that leaves its disk no emptier than the new one.
    func move(where isAllowed: (ReplicaSet) -> Bool) -> Job? {
        guard let source = disks.last,
            let target = disks.first(where: { $0.space.isOpen && $0.freeSlots > 0 }),
            let directory = target.directory
        else { return nil }
        let replicas = planner.map.volumes(on: server.key).flatMap(planner.map.replicas).filter {
            let bytes = Double($0.localSize)
            return $0.directory == source.directory && $0.base == nil && $0.info.files > 0
                && source.fill(adding: -bytes) >= target.fill(adding: bytes)
        }
        for replica in replicas.sorted(by: { $0.localSize > $1.localSize }) {
            guard
                let set = ReplicaSet(replica.info.id, in: planner.map)?.targeting(replica.diskType),
                isAllowed(set),
                set.row[replica.directory] == .member,
                planner.canMoveWithinServer(replica, of: set),
                (planner.room(on: server, for: set).disk(directory)?.space.usableBytes ?? 0)
                    > replica.movedSize
            else { continue }
            return planner.move(.balance, replica, of: set, toDirectory: directory)
        }
        return nil
    }
}

extension DiskRoom {
    /// Returns the share of the disk that is used, after adding `bytes`.
    fileprivate func fill(adding bytes: Double = 0) -> Double {
        (Double(usedBytes) + bytes) / max(1, Double(usedBytes) + Double(space.usableBytes))
    }
}
