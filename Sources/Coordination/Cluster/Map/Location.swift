package import Model

/// The data center and rack of a server.
package struct Location: Sendable, Hashable {
    package var dataCenter: String
    package var rack: String

    package init(dataCenter: String, rack: String) {
        self.dataCenter = dataCenter
        self.rack = rack
    }
}

/// Where some servers are, as seen from one rack.
package struct Neighborhood {
    package let serversInRack, otherRacks, otherDataCenters: Int

    package init(serversInRack: Int, otherRacks: Int, otherDataCenters: Int) {
        self.serversInRack = serversInRack
        self.otherRacks = otherRacks
        self.otherDataCenters = otherDataCenters
    }

    init(of main: Location, _ servers: [Location]) {
        var inRack = 0
        var racks = Set<String>()
        var centers = Set<String>()
        for server in servers {
            if server.dataCenter != main.dataCenter {
                centers.insert(server.dataCenter)
            } else if server.rack != main.rack {
                racks.insert(server.rack)
            } else {
                inRack += 1
            }
        }
        serversInRack = inRack
        otherRacks = racks.count
        otherDataCenters = centers.count
    }
}

extension ReplicaPlacement {
    /// Creates the setting with the most replicas that these servers can satisfy.
    init(providedBy servers: [Location]) {
        let settings = servers.map { main -> ReplicaPlacement in
            let near = servers.filter { $0.dataCenter == main.dataCenter }
            let centers = min(Set(servers.map(\.dataCenter)).count - 1, 1)
            let racks = min(Set(near.map(\.rack)).count - 1, 9)
            let neighbours = min(near.count { $0.rack == main.rack } - 1, 9)
            return ReplicaPlacement(stored: UInt8(centers * 100 + racks * 10 + neighbours))
        }
        self = settings.max { $0.copies < $1.copies } ?? .single
    }

    /// Returns the *fit* of these servers: how many of the required replicas they can provide.
    ///
    /// For `010`, two servers in one rack have a fit of 1, and in two racks a fit of 2. A count
    /// lets the planner correct a placement one move at a time.
    package func fit(_ servers: [Location]) -> Int {
        servers.map { fit(servers, main: $0) }.max() ?? 0
    }

    /// Returns the fit of `servers` if the first replica is in the rack `main`.
    ///
    /// "Same rack", "other rack" and "other data center" are then judged from that rack.
    func fit(_ servers: [Location], main: Location) -> Int { fit(Neighborhood(of: main, servers)) }

    /// Returns the fit of servers that have been counted from the rack of the first replica.
    package func fit(_ servers: Neighborhood) -> Int {
        min(servers.serversInRack, Int(sameRack) + 1) + min(servers.otherRacks, Int(otherRacks))
            + min(servers.otherDataCenters, Int(otherDataCenters))
    }

    /// Returns whether this setting spans as many data centers, racks and servers as another.
    func covers(_ other: ReplicaPlacement) -> Bool {
        otherDataCenters >= other.otherDataCenters && copies >= other.copies
            && otherDataCenters + otherRacks >= other.otherDataCenters + other.otherRacks
    }

    /// Returns whether adding servers from `pool` can satisfy this setting without moving the
    /// replicas on `chosen`.
    package func canComplete(_ chosen: [Location], from pool: [Location]) -> Bool {
        let best = fit(chosen)
        if best == copies { return true }
        return Set(chosen + pool).contains {
            fit(chosen, main: $0) == best && fit(chosen + pool, main: $0) == copies
        }
    }
}
