import Allocation
import Model
package import ReplicaControl

/// Identifies the host, rack and data center of a server by numbers, which are equal for servers
/// that fail together.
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
    /// Computes the protection of replicas or shards on these servers, any `needed` of which have
    /// all data.
    ///
    /// `quorum` is the number that a change needs, if that differs from `needed`.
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

    /// Whether an encode has made a replicated volume depend on one host, although its servers are
    /// on several.
    package var hasGivenUpHost: Bool {
        let formerCopies = row.encodings.plainReplication?.copies ?? 1
        guard formerCopies > 1, let base = base?.shards, base.isComplete,
            Set((members.map(\.server) + base.intact.map(\.server)).map(\.groups.host)).count > 1
        else { return false }
        let protection = base.protection
        return protection.servers > 0 && protection.hosts == 0
    }
}
