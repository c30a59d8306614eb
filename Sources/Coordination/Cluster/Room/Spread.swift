package import Model

/// Computes how many bytes fit on servers with unequal room, if each byte needs several replicas.
package enum Spread {
    package typealias Room = (location: Location, bytes: UInt64)

    /// Returns how many bytes of files fit, by the tightest of the limits that servers, racks and
    /// data centers impose.
    package static func bytes(_ replication: ReplicaPlacement, on servers: [Room]) -> UInt64 {
        let inRack = Int(replication.sameRack) + 1
        let otherRacks = Int(replication.otherRacks)
        let centers = Dictionary(grouping: servers) { $0.location.dataCenter }.values
        // These are the bytes for which each data center can be the main one, which holds all
        // replicas but those in other data centers.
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

    /// Adds the values, and stops at the largest number instead of overflowing.
    private static func sum(_ values: [UInt64]) -> UInt64 {
        values.reduce(0) { $0 + min($1, .max - $0) }
    }
}
