import Allocation
package import Cluster
package import Model
import ReplicaControl

/// The connected servers that `weed server -eachDisk` runs; see ``Model/OwnDisk``.
package struct DiskServers {
    /// One such server.
    package struct Disk {
        fileprivate let key: ServerKey
        package let url, host, path: String
        package let own: OwnDisk
        /// Why the disk is out of service; `nil` while it works.
        package let failure: String?
    }

    private let topology: Topology
    /// The disks, sorted by address.
    package let all: [Disk]

    package init(_ topology: Topology) {
        self.topology = topology
        all = topology.sortedServers.compactMap { server in
            guard let own = server.ownDisk, let facts = server.facts else { return nil }
            return Disk(
                key: facts.key, url: server.url, host: facts.host, path: server.path(0), own: own,
                failure: server.ownDiskFailure)
        }
    }

    /// Whether the cluster consists of two or more disks, of which only one works.
    package var hasOneLeft: Bool { last != nil }

    /// The server of that disk.
    package var last: ServerKey? {
        let working = all.filter { $0.failure == nil }
        let isLast = all.count > 1 && all.count == topology.servers.count && working.count == 1
        return isLast ? working[0].key : nil
    }

    /// Whether the last disk takes writes alone, which an operator allows with `weed volume degrade`.
    ///
    /// That command leaves no trace but the volumes' mode, so this reads every row.
    package var isDegraded: Bool {
        guard hasOneLeft else { return false }
        var modes = Set<VolumeMode>()
        topology.catalog.forEachRow { row in
            guard topology.volumes[row.id] != nil, row.encodings.listed.isEmpty else { return }
            modes.insert(row.mode)
        }
        return modes == [.single]
    }

    /// Returns the number of replicated or encoded volumes that the loss of one machine would make unreadable.
    package func countVolumesOnOneMachine() -> Int {
        topology.volumeIDs.count { id in
            guard let set = ReplicaSet(includingShards: id, in: topology), set.isLive,
                set.members.count > 1
            else { return false }
            return set.protection.hosts == 0
        }
    }
}
