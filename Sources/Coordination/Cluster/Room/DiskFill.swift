import Allocation
import Model
import ReplicaControl

/// How much of the space that a file system offers to volumes is taken.
struct DiskFill {
    /// The share above which a disk is *filling*, so that the leader makes room on it.
    static let high = 0.8
    /// The share to which early moves bring a filling disk down.
    private static let low = 0.7
    /// The share above which a disk lacks room, and the share to which final deletes then bring it.
    private static let short = 0.9
    private static let relieved = 0.85
    /// The room with which a disk is certainly not nearly full.
    private static let ampleBytes = Double(2 << 30)

    let directories: [DirectoryID]
    /// The bytes that volumes take, and the free bytes that they may still take.
    let used, usable: Double
    /// The size of the file system, and the free bytes that a vacuum may borrow.
    let total, free: Double
    let isNearlyFull: Bool

    /// Returns one value for each file system on which a server has directories of this type in
    /// service.
    static func all(on server: ConnectedServer, diskType: String, _ map: some ClusterMap)
        -> [DiskFill]
    {
        let disks = map.disks(of: server.key, diskType: diskType).filter { disk in
            (disk.space.isOpen || disk.space.lendsReserve || disk.space.totalBytes > 0)
                && disk.directory.map { !map.isDrained($0, of: server) } == true
        }
        let systems = Dictionary(grouping: disks, by: \.space.fileSystem)
        return systems.sorted { $0.key < $1.key }.map { DiskFill($0.value, of: server) }
    }

    private init(_ disks: [DiskRoom], of server: ConnectedServer) {
        func largest(_ bytes: (DirectoryRoom) -> UInt64) -> Double {
            Double(disks.map { bytes($0.space) }.max() ?? 0)
        }
        directories = disks.compactMap(\.directory)
        used = disks.reduce(0) { $0 + Double($1.usedBytes) }
        usable = largest(\.usableBytes)
        total = largest(\.totalBytes)
        free = largest(\.freeBytes)
        isNearlyFull = directories.contains(where: server.nearlyFull.contains)
    }

    /// Returns whether a replica's disk is filling.
    static func isFilling(under replica: ObservedReplica, _ map: some ClusterMap) -> Bool {
        all(on: replica.server, diskType: replica.diskType, map).contains {
            $0.isFilling && $0.directories.contains(replica.directory)
        }
    }

    /// Returns whether some disk lacks room.
    static func isAnyShort(in map: some ClusterMap) -> Bool {
        map.connectedServers.contains { server in
            server.diskTypes.contains {
                all(on: server, diskType: $0, map).contains { $0.shortfall > 0 }
            }
        }
    }

    /// The bytes that the disk has to get back, even from recent deletes; 0 unless it lacks room.
    var shortfall: Double {
        guard isNearlyFull || used > Self.short * (used + usable) else { return 0 }
        // Other programs' files can leave a disk nearly full although volumes take a small share.
        let toAmple = isNearlyFull ? min(total / 16, Self.ampleBytes) - usable : 0
        return max(1, toAmple, used - Self.relieved * (used + usable))
    }

    /// The bytes that volumes can still take before the disk lacks room.
    var bytesBeforeShortage: Double { shortfall > 0 ? 0 : Self.short * (used + usable) - used }

    /// The bytes whose gain would not matter to uploads.
    var negligibleBytes: Double { max(usable / 16, min(total / 1000, Double(64 << 20))) }

    var isFilling: Bool { used > Self.high * (used + usable) }

    /// The bytes that have to leave a filling disk.
    var excess: Double { used - Self.low * (used + usable) }
}
