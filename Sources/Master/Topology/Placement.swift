import Cluster
import Model

/// A volume server that may receive a new replica.
struct PlacementCandidate: Sendable, Hashable {
    var key: ServerKey
    /// The server's `host:port`, for error messages.
    var url: String
    var dataCenter: String
    var rack: String
    /// The number of free slots, that is, of further volumes that the server can hold.
    var free: Int
    /// Whether the server matches the request's `dataNode`.
    var isNamed = false
    /// The server's status for error messages; if empty, the number of free slots is shown.
    var state = ""
    /// The number of volumes that this ``Placement`` has already put on the server.
    var taken = 0
    /// The machine that the server runs on.
    var host = ""
    /// How many more full volumes the server's disks have space for; `nil` if it does not say.
    var room: Double?

    fileprivate var location: Location { Location(dataCenter: dataCenter, rack: rack) }

    /// How much the server can take, by its slots and its space, in 65,536ths of a volume.
    fileprivate var share: Int {
        free > 0 ? max(1, Int(min(Double(free), room ?? .infinity, 0x1p24) * 0x1p16)) : 0
    }

    /// The server's weight in the random choice.
    ///
    /// It is the `share`, divided by 8 for each volume in `taken`, so that a batch of volumes is
    /// spread over the servers.
    fileprivate var weight: Int { free > 0 ? max(1, share >> min(3 * taken, 60)) : 0 }

    /// The server's line in a ``PlacementRefusal``.
    fileprivate var line: String { state.isEmpty ? "\(url) has room for \(max(0, free))" : state }
}

/// Chooses servers for the replicas of a new volume.
///
/// For replication `xyz`, the first replica and z more go to distinct servers of one rack, y to
/// distinct other racks of that data center, and x to distinct other data centers. The choice is
/// random, weighted by free space, and favors servers not chosen before. Within a rack, replicas
/// go to different hosts if possible. If a valid placement exists, one is found.
///
/// Chance could leave the last space in too few places for a volume. So a server, rack or data
/// center that is about to be left alone with it is always chosen.
struct Placement {
    private struct Rack {
        let name: String
        var servers: [PlacementCandidate]
        var free: [PlacementCandidate] { servers.filter { $0.free > 0 } }
        var slots: Int { servers.reduce(0) { $0 + max(0, $1.free) } }
        var share: Int { servers.reduce(0) { $0 + $1.share } }
    }

    private struct Center {
        let name: String
        var racks: [Rack]
        var slots: Int { racks.reduce(0) { $0 + $1.slots } }
        var share: Int { racks.reduce(0) { $0 + $1.share } }
        var hasFree: Bool { racks.contains { $0.slots > 0 } }
    }

    private var centers: [Center]
    private let replication: ReplicaPlacement
    private let constraint: PlacementConstraint

    /// Groups the candidates by data center and rack; their order does not matter.
    init(
        _ candidates: [PlacementCandidate], replication: ReplicaPlacement,
        constraint: PlacementConstraint = PlacementConstraint()
    ) {
        var centers: [Center] = []
        let sorted = candidates.sorted {
            ($0.dataCenter, $0.rack, $0.url, $0.key) < ($1.dataCenter, $1.rack, $1.url, $1.key)
        }
        for candidate in sorted {
            if centers.last?.name != candidate.dataCenter {
                centers.append(Center(name: candidate.dataCenter, racks: []))
            }
            let center = centers.count - 1
            if centers[center].racks.last?.name != candidate.rack {
                centers[center].racks.append(Rack(name: candidate.rack, servers: []))
            }
            centers[center].racks[centers[center].racks.count - 1].servers.append(candidate)
        }
        self.centers = centers
        self.replication = replication
        self.constraint = constraint
    }

    /// Returns the servers for one volume, starting with the server of the first replica.
    func choose(
        random: inout some RandomNumberGenerator
    ) throws(PlacementRefusal) -> [ServerKey] {
        var mains: [(center: Int, rack: Int, weight: Int)] = []
        for center in centers.indices {
            for rack in centers[center].racks.indices where canHoldFirst(rack, in: center) {
                let weight = firstServers(centers[center].racks[rack]).reduce(0) { $0 + $1.weight }
                mains.append((center, rack, weight))
            }
        }
        guard var main = Placement.pick(mains, random: &random, weight: \.weight) else {
            assert(
                !constraint.isAnywhere
                    || !replication.canComplete(
                        [], from: servers.filter { $0.free > 0 }.map(\.location)),
                "a possible placement was refused")
            throw PlacementRefusal(reasons: reasons(), servers: servers.map(\.line))
        }
        if let required = Placement.required(
            among: centers, partners: Int(replication.otherDataCenters),
            { $0.racks.flatMap(\.free) })
        {
            let own = mains.filter { $0.center == required }
            main = Placement.pick(own, random: &random, weight: \.weight) ?? main
        }
        let center = centers[main.center]
        if let required = Placement.required(
            among: center.racks, partners: Int(replication.otherRacks), \.free)
        {
            main = mains.first { $0.center == main.center && $0.rack == required } ?? main
        }
        let rack = center.racks[main.rack]
        var firsts = firstServers(rack)
        if let required = Placement.required(
            among: firsts, partners: Int(replication.sameRack), { [$0] })
        {
            firsts = [firsts[required]]
        }
        var chosen: [PlacementCandidate] = []
        if let first = Placement.pick(firsts, random: &random, weight: \.weight) {
            var inRack = [first]
            for _ in 0..<replication.sameRack {
                let others = rack.free.filter { other in !inRack.contains { $0.key == other.key } }
                let crowds = others.map { other in inRack.count { $0.host == other.host } }
                let least = crowds.min()
                let apart = zip(others, crowds).filter { $1 == least }.map(\.0)
                inRack += Placement.pick(1, of: apart, random: &random, weight: \.share)
            }
            chosen = inRack
        }
        var racks = center.racks
        racks.remove(at: main.rack)
        racks = Placement.pick(
            Int(replication.otherRacks), of: racks, random: &random, weight: \.share)
        for rack in racks {
            chosen += Placement.pick(1, of: rack.free, random: &random, weight: \.weight)
        }
        var others = centers
        others.remove(at: main.center)
        others = Placement.pick(
            Int(replication.otherDataCenters), of: others, random: &random, weight: \.share)
        for center in others {
            let servers = center.racks.flatMap(\.free)
            chosen += Placement.pick(1, of: servers, random: &random, weight: \.weight)
        }
        assert(
            replication.fit(chosen.map(\.location)) == replication.copies,
            "the chosen servers do not satisfy the replication")
        return chosen.map(\.key)
    }

    /// Returns the index of the place whose space would lack partners if the volume went elsewhere.
    ///
    /// `partners` is the number of other places that each volume needs.
    private static func required<Place>(
        among places: [Place], partners: Int, _ servers: (Place) -> [PlacementCandidate]
    ) -> Int? {
        guard partners > 0, places.count > partners + 1 else { return nil }
        let reported = places.map { servers($0).map(\.room) }
        guard !reported.joined().contains(nil) else { return nil }
        let rooms = reported.map { $0.reduce(0.0) { $0 + max(0, $1 ?? 0) } }
        guard let largest = rooms.max(), largest > 0 else { return nil }
        let left: Double = rooms.reduce(0, +) - largest - Double(partners + 1)
        return left < largest * Double(partners) ? rooms.firstIndex(of: largest) : nil
    }

    /// All servers, in display order.
    private var servers: [PlacementCandidate] { centers.flatMap(\.racks).flatMap(\.servers) }

    /// Deducts one free slot, and the room for one volume, from each chosen server.
    mutating func take(_ keys: [ServerKey]) {
        for center in centers.indices {
            for rack in centers[center].racks.indices {
                for server in centers[center].racks[rack].servers.indices
                where keys.contains(centers[center].racks[rack].servers[server].key) {
                    centers[center].racks[rack].servers[server].free -= 1
                    centers[center].racks[rack].servers[server].taken += 1
                    centers[center].racks[rack].servers[server].room? -= 1
                }
            }
        }
    }

    /// Returns the servers of a rack that can hold the first replica.
    private func firstServers(_ rack: Rack) -> [PlacementCandidate] {
        constraint.node.isEmpty ? rack.free : rack.free.filter(\.isNamed)
    }

    /// Returns whether a volume can be placed with its first replica in a rack.
    private func canHoldFirst(_ index: Int, in center: Int) -> Bool {
        let rack = centers[center].racks[index]
        return constraint.allows(dataCenter: centers[center].name)
            && constraint.allows(rack: rack.name) && !firstServers(rack).isEmpty
            && replication.fit(freeNeighborhood(of: index, in: center)) == replication.copies
    }

    /// Counts the places with a free slot, as seen from a rack.
    private func freeNeighborhood(of rack: Int, in center: Int) -> Neighborhood {
        let racks = centers[center].racks
        return Neighborhood(
            serversInRack: racks[rack].free.count,
            otherRacks: racks.indices.count { $0 != rack && racks[$0].slots > 0 },
            otherDataCenters: centers.indices.count { $0 != center && centers[$0].hasFree })
    }

    // MARK: Refusals

    /// Explains a failed placement in SeaweedFS's words, with a line for each data center.
    ///
    /// If a data center is suitable as a whole, each of its racks gets a line instead.
    private func reasons() -> [String] {
        centers.enumerated().flatMap { index, center -> [String] in
            if let reason = reason(center: index) { return ["\(center.name):\(reason)"] }
            return center.racks.indices.map {
                "\(center.racks[$0].name):\(reason(rack: $0, in: index))"
            }
        }
    }

    /// Returns a reason that rules out all racks of a data center, if there is one.
    private func reason(center index: Int) -> String? {
        let center = centers[index]
        if !constraint.allows(dataCenter: center.name) {
            return "Not matching preferred data center:\(constraint.dataCenter)"
        }
        let racks = Int(replication.otherRacks) + 1
        if center.racks.count < racks {
            return "Only has \(center.racks.count) racks, not enough for \(racks)."
        }
        let slots = racks + Int(replication.sameRack)
        if center.slots < slots { return "Free:\(center.slots) < Expected:\(slots)" }
        // Every rack of a data center sees the same other data centers.
        let others = freeNeighborhood(of: 0, in: index).otherDataCenters
        if others < Int(replication.otherDataCenters) {
            return "Only \(others) other data centers with a slot, not enough for "
                + "\(replication.otherDataCenters)."
        }
        return nil
    }

    /// Returns why a rack of a suitable data center cannot hold the first replica.
    private func reason(rack index: Int, in center: Int) -> String {
        let rack = centers[center].racks[index]
        if !constraint.allows(rack: rack.name) {
            return "Not matching preferred rack:\(constraint.rack)"
        }
        let servers = Int(replication.sameRack) + 1
        if rack.servers.count < servers {
            return "Only has \(rack.servers.count) data nodes, not enough for \(servers)."
        }
        let free = freeNeighborhood(of: index, in: center)
        if free.serversInRack < servers {
            return "Only has \(free.serversInRack) data nodes with a slot, not enough for "
                + "\(servers)."
        }
        if free.otherRacks < Int(replication.otherRacks) {
            return "Only \(free.otherRacks) other racks with a slot, not enough for "
                + "\(replication.otherRacks)."
        }
        return "Not matching preferred data node:\(constraint.node)"
    }

    // MARK: Weighted choice

    /// Picks a random element in proportion to its weight; `nil` if no weight is positive.
    static func pick<T>(
        _ elements: [T], random: inout some RandomNumberGenerator, weight: (T) -> Int
    ) -> T? {
        let total = elements.reduce(0) { $0 + max(0, weight($1)) }
        guard total > 0 else { return nil }
        var left = Int.random(in: 0..<total, using: &random)
        for element in elements {
            left -= max(0, weight(element))
            if left < 0 { return element }
        }
        return nil
    }

    /// Picks up to `count` distinct elements of positive weight.
    private static func pick<T>(
        _ count: Int, of elements: [T], random: inout some RandomNumberGenerator,
        weight: (T) -> Int
    ) -> [T] {
        var rest = Array(elements.indices)
        var picked: [T] = []
        while picked.count < count,
            let index = pick(rest, random: &random, weight: { weight(elements[$0]) })
        {
            picked.append(elements[index])
            rest.removeAll { $0 == index }
        }
        return picked
    }
}

extension PlacementConstraint {
    fileprivate func allows(dataCenter name: String) -> Bool {
        dataCenter.isEmpty || dataCenter == name
    }

    fileprivate func allows(rack name: String) -> Bool { rack.isEmpty || rack == name }
}

/// The error thrown when no set of servers satisfies a volume's replication and constraint.
struct PlacementRefusal: Error, Sendable, Hashable, CustomStringConvertible {
    /// One line per data center or rack.
    var reasons: [String]
    /// One line per server.
    var servers: [String] = []

    /// The maximum number of lines shown from each list.
    static let shownLines = 50

    var description: String {
        let lines = PlacementRefusal.shown(reasons) + PlacementRefusal.shown(servers)
        return "No matching data node found! \n" + lines.joined(separator: "\n")
    }

    private static func shown(_ lines: [String]) -> [String] {
        lines.count > shownLines
            ? lines.prefix(shownLines) + ["and \(lines.count - shownLines) more"] : lines
    }
}
