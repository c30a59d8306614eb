import Allocation
import Model
package import ReplicaControl

/// Identifies the groups of servers that fail together with a server.
struct FailureGroups: Sendable {
    let server, host, rack, dataCenter: UInt64

    init(_ key: ServerKey, host name: String, _ location: Location) {
        server = UInt64(truncatingIfNeeded: key)
        host = name.stableHash
        rack = "\(location.dataCenter)\0\(location.rack)".stableHash
        dataCenter = location.dataCenter.stableHash
    }

    subscript(unit: FailureUnit) -> UInt64 {
        switch unit {
        case .server: server
        case .host: host
        case .rack: rack
        case .dataCenter: dataCenter
        }
    }
}

extension Protection {
    /// Computes the protection of pieces on these servers, any `needed` of which have all data.
    ///
    /// `quorum` is the number that a change needs, if that is another.
    init(of holders: [ConnectedServer], needed: Int, quorum: Int? = nil) {
        self.init(needed: needed, quorum: quorum) { unit in
            var sizes: [UInt64: Int] = [:]
            for holder in holders { sizes[holder.groups[unit], default: 0] += 1 }
            return Array(sizes.values)
        }
    }
}

extension ReplicaSet {
    /// What the volume survives now: it needs one member, and enough shards of every base.
    package var protection: Protection {
        let writers = row.mode == .compatibility ? wanted : quorum
        return shardSets.reduce(
            Protection(of: responsive.map(\.server), needed: 1, quorum: writers)
        ) {
            Protection(weakerOf: $0, $1.protection)
        }
    }

    /// Whether the complete shards depend on one host, which full replicas in their place would not.
    package var hasGivenUpHost: Bool {
        guard row.encodings.plainReplication?.copies ?? 1 > 1, let base = base?.shards,
            base.isComplete,
            Set((members.map(\.server) + base.intact.map(\.server)).map(\.groups.host)).count > 1
        else { return false }
        let protection = base.protection
        return protection.servers > 0 && protection.hosts == 0
    }
}
