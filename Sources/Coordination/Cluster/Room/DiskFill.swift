import Allocation
import Model
import ReplicaControl

/// How much of the space that a file system offers to volumes is taken.
struct DiskFill {
    /// The share above which a disk is *filling*, so that the leader makes room on it.
    static let high = 0.8
    /// The share to which early moves bring a filling disk down.
    private static let low = 0.7

    let directories: [DirectoryID]
    /// The bytes that volumes take, and the free bytes that they may still take.
    let used, usable: Double

    /// Returns one value for each file system on which a server has directories of this type in
    /// service.
    static func all(on server: ConnectedServer, diskType: String, _ map: some ClusterMap)
        -> [DiskFill]
    {
        let disks = map.disks(of: server.key, diskType: diskType).filter { disk in
            (disk.space.isOpen || disk.space.lendsReserve || disk.space.totalBytes > 0)
                && disk.directory.map { !map.isDrained($0, of: server) } == true
        }
        return Dictionary(grouping: disks, by: \.space.fileSystem).sorted { $0.key < $1.key }.map {
            _, disks in
            DiskFill(
                directories: disks.compactMap(\.directory),
                used: disks.reduce(0) { $0 + Double($1.usedBytes) },
                usable: Double(disks.map(\.space.usableBytes).max() ?? 0))
        }
    }

    /// Returns whether a replica's disk is filling.
    static func isFilling(under replica: ObservedReplica, _ map: some ClusterMap) -> Bool {
        all(on: replica.server, diskType: replica.diskType, map).contains {
            $0.isFilling && $0.directories.contains(replica.directory)
        }
    }

    /// Returns whether a directory in service is on a disk that is filling or nearly full.
    static func isShort(
        _ directory: DirectoryID, on server: ConnectedServer, diskType: String,
        _ map: some ClusterMap
    ) -> Bool {
        all(on: server, diskType: diskType, map).contains {
            $0.directories.contains(directory)
                && ($0.isFilling || server.nearlyFull.contains(directory))
        }
    }

    var isFilling: Bool { bytesAboveHigh > 0 }
    var bytesAboveHigh: Double { used - Self.high * (used + usable) }

    /// The bytes that have to leave a filling disk.
    var excess: Double { used - Self.low * (used + usable) }
}
