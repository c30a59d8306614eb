import Cluster
package import Model
import ReplicaControl

/// An upper bound on the bytes of new files that fit with one replication setting and disk type.
package struct UsableSpace {
    package let replication: ReplicaPlacement
    package let diskType: String
    package let bytes: UInt64

    package init(_ key: LayoutKey, in topology: Topology) {
        replication = key.replication
        diskType = key.diskType
        let rooms = topology.servers.values.compactMap { server -> Spread.Room? in
            let capacity = server.capacity(key.diskType)
            guard let facts = server.facts, !server.isSilent, !capacity.isClosed else { return nil }
            let slots =
                Self.mayAddSlots(server, key.diskType)
                ? ServerNode.placementLimit : capacity.maxVolumes
            let (product, overflow) = UInt64(slots)
                .multipliedReportingOverflow(by: topology.volumeSizeLimit)
            let limit = overflow ? UInt64.max : product
            let unused = limit - min(limit, capacity.usedBytes)
            let spaces = server.diskRooms(key.diskType).map {
                ($0.space.fileSystem, $0.space.usableBytes)
            }
            let usable = Dictionary(spaces, uniquingKeysWith: max).values.reduce(0, +)
            return (facts.location, min(capacity.freeBytes ?? 0, usable, unused))
        }
        bytes = Spread.bytes(key.replication, on: rooms)
    }

    /// Returns whether a server's slots look like those of a server without `-max`.
    ///
    /// Heartbeats do not say whether a limit is fixed. Without `-max`, each directory reports a
    /// multiple of 8 slots, of which 8 to 15 are free. A fixed limit can match that by chance.
    static func mayAddSlots(_ server: ServerNode, _ diskType: String) -> Bool {
        let limits = server.storage.directories(diskType).compactMap {
            server.storage.directorySlots[$0]?.maxVolumes
        }
        let free = (server.storage.maxVolumes[diskType] ?? 0) - server.takenSlots(diskType)
        return free >= 8 && free <= 15 * limits.count && limits.contains { $0.isMultiple(of: 8) }
    }
}
