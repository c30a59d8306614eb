internal import Model
package import ReplicaControl

/// How many servers, hosts, racks or data centers data can lose at once, whichever they are.
///
/// Health, repair, balancing, drains and listings all take their numbers from this type.
package struct Protection: Sendable, Hashable, Decodable, CustomStringConvertible {
    package let servers, hosts, racks, dataCenters: Int

    /// Computes the protection of pieces on these servers, any `needed` of which have all data.
    init(of holders: [ConnectedServer], needed: Int) {
        func losses(_ group: (FailureGroups) -> UInt64) -> Int {
            var sizes: [UInt64: Int] = [:]
            for holder in holders { sizes[group(holder.groups), default: 0] += 1 }
            return Protection.losses(among: Array(sizes.values), spare: holders.count - needed)
        }
        (servers, hosts) = (losses(\.server), losses(\.host))
        (racks, dataCenters) = (losses(\.rack), losses(\.dataCenter))
    }

    /// Creates the protection of data that needs both parts.
    package init(weakerOf one: Protection, _ other: Protection) {
        (servers, hosts) = (min(one.servers, other.servers), min(one.hosts, other.hosts))
        (racks, dataCenters) = (
            min(one.racks, other.racks), min(one.dataCenters, other.dataCenters)
        )
    }

    /// Returns how many of the largest groups together have no more than the `spare` pieces.
    private static func losses(among sizes: [Int], spare: Int) -> Int {
        var left = spare
        return sizes.sorted(by: >).count { size in
            left -= size
            return left >= 0
        }
    }

    /// Returns the losses that shards survive if they are spread evenly over `count` groups.
    static func limit(of ratio: ShardRatio, over count: Int) -> Int {
        let sizes = (0..<min(count, ratio.total)).map { (ratio.total + count - 1 - $0) / count }
        return losses(among: sizes, spare: ratio.parity)
    }

    package func survivesLoss(of domain: FailureDomain) -> Bool {
        switch domain {
        case .server: servers > 0
        case .rack: racks > 0
        case .dataCenter: dataCenters > 0
        }
    }

    package func write(to json: inout JSONWriter) {
        json.field("servers", servers)
        json.field("hosts", hosts)
        json.field("racks", racks)
        json.field("dataCenters", dataCenters)
    }

    /// The losses that are survived, as in `2 servers or 1 rack`.
    package var description: String {
        guard servers > 0 else { return "no server" }
        var text = Quantity.count(servers, "server")
        if hosts < servers {
            text += " (\(hosts == 0 ? "no host" : Quantity.count(hosts, "host")))"
        }
        if racks > 0 { text += " or \(Quantity.count(racks, "rack"))" }
        if dataCenters > 0 { text += " or \(Quantity.count(dataCenters, "data center"))" }
        return text
    }
}

/// Identifies the groups of servers that fail together with a server.
struct FailureGroups: Sendable {
    let server, host, rack, dataCenter: UInt64

    init(_ key: ServerKey, host name: String, _ location: Location) {
        (server, host) = (UInt64(truncatingIfNeeded: key), name.stableHash)
        rack = "\(location.dataCenter)\0\(location.rack)".stableHash
        dataCenter = location.dataCenter.stableHash
    }
}

extension ReplicaSet {
    /// What the volume survives now: it needs one member, and enough shards of every base.
    package var protection: Protection {
        bases.reduce(Protection(of: responsive.map(\.server), needed: 1)) {
            Protection(weakerOf: $0, $1.protection)
        }
    }
}
