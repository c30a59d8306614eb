import Cluster
package import Model
import ReplicaControl

/// An upper bound on the bytes of new files that fit with one replication setting and disk type.
package struct UsableSpace {
    typealias Room = (location: Location, bytes: UInt64)

    package let replication: ReplicaPlacement
    package let diskType: String
    package let bytes: UInt64

    package init(_ key: LayoutKey, in topology: Topology) {
        (replication, diskType) = (key.replication, key.diskType)
        let rooms = topology.servers.values.compactMap { server -> Room? in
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
            let usable = Self.sum(Array(Dictionary(spaces, uniquingKeysWith: max).values))
            return (facts.location, min(capacity.freeBytes ?? 0, usable, unused))
        }
        bytes = Self.bytes(key.replication, on: rooms)
    }

    /// Returns whether a server's slots look like those of a server without `-max`.
    ///
    /// Heartbeats do not say whether a limit is fixed. Without `-max`, each directory reports a
    /// multiple of 8 slots, of which 8 to 15 are free. A fixed limit can match that by chance.
    private static func mayAddSlots(_ server: ServerNode, _ diskType: String) -> Bool {
        let limits = server.directorySlots.values
            .filter { LayoutKey.canonical($0.diskType) == diskType }.map(\.maxVolumes)
        let free = (server.maxVolumes[diskType] ?? 0) - server.takenSlots(diskType)
        return free >= 8 && free <= 15 * limits.count && limits.contains { $0.isMultiple(of: 8) }
    }

    /// Returns the tightest of the limits that the servers, racks and data centers each impose.
    static func bytes(_ replication: ReplicaPlacement, on servers: [Room]) -> UInt64 {
        let (inRack, otherRacks) = (Int(replication.sameRack) + 1, Int(replication.otherRacks))
        let centers = Dictionary(grouping: servers) { $0.location.dataCenter }.values
        let firstCopies = centers.map { center -> UInt64 in
            let racks = Dictionary(grouping: center) { $0.location.rack }.values
                .map { rack in rack.map { $0.bytes } }
            return min(
                sum(racks.map { spread(inRack, over: $0) }),
                spread(otherRacks + 1, over: racks.map(sum)),
                spread(otherRacks + inRack, over: center.map { $0.bytes }))
        }
        let centerSizes = centers.map { center in sum(center.map { $0.bytes }) }
        return min(
            sum(firstCopies), spread(Int(replication.otherDataCenters) + 1, over: centerSizes),
            spread(replication.copies, over: servers.map { $0.bytes }))
    }

    /// Returns how many bytes fit if each byte is stored in `copies` different places.
    ///
    /// The n largest places hold at most n copies, so the other places must hold the rest.
    private static func spread(_ copies: Int, over places: [UInt64]) -> UInt64 {
        let sorted = places.sorted()
        return (0..<copies).map { sum(Array(sorted.dropLast($0))) / UInt64(copies - $0) }.min() ?? 0
    }

    private static func sum(_ values: [UInt64]) -> UInt64 {
        values.reduce(0) { $0.saturatingAdd($1) }
    }
}
