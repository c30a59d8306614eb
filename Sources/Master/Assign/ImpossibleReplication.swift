import Allocation
import Cluster
package import Model

extension Topology {
    /// Explains why the cluster has too few servers, racks or data centers for a replication.
    ///
    /// The result is `nil` if it has enough. Disconnected servers count, because they may return.
    func whyImpossible(_ replication: ReplicaPlacement) -> String? {
        var known: [String: Location] = [:]
        for row in catalog.directories.values {
            known[row.url] = Location(dataCenter: row.dataCenter, rack: row.rack)
        }
        for server in connectedServers { known[server.url] = server.location }
        let rooms = known.values.map { Spread.Room($0, 1) }
        guard !rooms.isEmpty, Spread.bytes(replication, on: rooms) == 0 else { return nil }
        let needs = [
            (replication.otherDataCenters, "data centers"),
            (replication.otherRacks, "racks in one data center"),
            (replication.sameRack, "volume servers in one rack"),
        ].filter { $0.0 > 0 }.map { "\($0.0 + 1) \($0.1)" }
        let centers = Set(known.values.map(\.dataCenter)).count
        let disks =
            known.count == 1 && replication.copies == 1 + replication.sameRack
            ? ". One machine keeps copies on different disks with `weed server -eachDisk`" : ""
        return """
            replication \(replication) needs \(needs.joined(separator: " and ")), but the cluster \
            has \(Quantity.count(known.count, "volume server")) in \
            \(Quantity.count(Set(known.values).count, "rack")) and \
            \(Quantity.count(centers, "data center")). Choose another replication, or add volume \
            servers with a suitable -dataCenter and -rack\(disks)
            """
    }

    /// The disk type of uploads that name none; `nil` in a cluster without hdd, where all name theirs.
    package var usualDiskType: String? {
        connectedServers.contains { $0.diskTypes.contains("") } ? "" : nil
    }

    /// Returns why the connected servers cannot hold a replication on a disk type, or on any if
    /// that is `nil`, however much room they have.
    package func lackOfServers(for replication: ReplicaPlacement, diskType: String?) -> String? {
        let servers = connectedServers.filter { diskType.map($0.diskTypes.contains) ?? true }
        guard replication.fit(servers.map(\.location)) < replication.copies else { return nil }
        let disks = diskType.map { " with a disk of type \(DiskTypeName.shown($0))" } ?? ""
        guard !servers.isEmpty else { return "no volume server\(disks) is connected" }
        return "replication \(replication) cannot be placed on the "
            + "\(Quantity.count(servers.count, "connected volume server"))\(disks)"
    }
}
