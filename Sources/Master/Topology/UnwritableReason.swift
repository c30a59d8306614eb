import Allocation
import Cluster
package import Model
import ReplicaControl

/// Why a volume takes no new files.
package enum UnwritableReason: Sendable, Hashable, CustomStringConvertible {
    // A large cluster stores one of these values for most volumes, usually `full`. Cases with a
    // larger payload are `indirect` to keep the enum small.
    case full(size: UInt64, limit: UInt64)
    indirect case readOnly(server: String, why: String)
    case missingReplicas(have: [String], want: Int)
    case staleReplicas(of: VolumeID, on: [String])
    case extraReplicas(have: [String], want: Int)
    indirect case twiceOnServer(server: String, directories: [UInt32])
    case vacuuming
    indirect case replicasDiffer(one: String, other: String)
    indirect case onTwoDiskTypes(one: String, other: String)
    case idNotAccepted
    case retiring
    case notResponding(server: String)
    indirect case peerFailure(server: String, peer: String)
    case reconciling
    case encoded, tiered
    case aged
    case lowOnSpace

    /// Creates the reason of a closed volume.
    init?(_ intake: Intake) {
        switch intake.closure {
        case nil: return nil
        case .full: self = .full(size: intake.size, limit: intake.sizeLimit)
        case .aged: self = .aged
        case .lowOnSpace: self = .lowOnSpace
        }
    }

    package var description: String {
        switch self {
        case .readOnly(let server, let why): "read-only on \(server): \(why)"
        case .full(let size, let limit): "full: \(size) bytes, the limit is \(limit)"
        case .missingReplicas(let have, let want):
            "\(have.count) of \(want) replicas connected: on \(have.joined(separator: ", "))"
        case .staleReplicas(let id, let urls):
            "only stale replicas are connected, on \(urls.joined(separator: ", ")): start a "
                + "server that has a current replica; if none is left, promote a stale one with "
                + "/vol/accept?volumeId=\(id)&node=\(urls[0])"
        case .extraReplicas(let have, let want):
            "\(have.count) replicas instead of \(want): on \(have.joined(separator: ", ")); see "
                + "weed cluster status"
        case .twiceOnServer(let server, let directories):
            "\(server) has it in directories "
                + directories.map { "\($0)" }.joined(separator: " and ")
                + ": move one out of its directory but keep it, as it may have files that the other lacks"
        case .vacuuming: "being vacuumed"
        case .replicasDiffer(let one, let other): "replicas differ: \(one), but \(other)"
        case .onTwoDiskTypes(let one, let other): "partly moved: \(one), and \(other)"
        case .idNotAccepted: "its id is too far above the cluster's largest volume id"
        case .notResponding(let server): "\(server) is not responding"
        case .peerFailure(let server, let peer): "\(server) cannot send changes to \(peer)"
        case .reconciling: "its replicas are being reconciled"
        case .encoded: "erasure-coded"
        case .tiered: "tiered"
        case .retiring: "empty and unused: pending deletion"
        case .aged: "closed, so that its files can expire, move or be encoded in time"
        case .lowOnSpace: "closed, because a disk is nearly full"
        }
    }
}

extension Topology {
    /// Returns why a volume cannot take files at all, or `nil` if its ``Intake`` decides.
    func reason(_ set: ReplicaSet) -> UnwritableReason? {
        if set.id > acceptedVolumeID { return .idNotAccepted }
        if let job = restrictions[set.id] {
            return job == .vacuum ? .vacuuming : job == .expire ? .retiring : .encoded
        }
        let members = set.members
        guard let first = members.first else {
            return .staleReplicas(of: set.id, on: set.replicas.compactMap(\.observed?.server.url))
        }
        for member in members {
            guard let why = member.info.readOnlyReason else { continue }
            return .readOnly(server: member.server.url, why: why)
        }
        if set.isEncoded || !set.row.encodings.listed.isEmpty {
            return set.row.encodings.listed.last?.encoding.kind == .objects ? .tiered : .encoded
        }
        let size = members.map(\.info.size).max() ?? 0
        // No lack of other volumes reopens one that has reached the operator's limit.
        if size >= volumeSizeLimit { return .full(size: size, limit: volumeSizeLimit) }
        for member in members.dropFirst() {
            let one = LayoutKey(first.info)
            var other = LayoutKey(member.info)
            // Ignore differing replication settings: starting an epoch sets them on every member.
            if set.row.mode == .epochs { other.replication = one.replication }
            guard one != other else { continue }
            if one.diskType != other.diskType {
                return .onTwoDiskTypes(
                    one: "\(DiskTypeName.shown(one.diskType)) on \(first.server.url)",
                    other: "\(DiskTypeName.shown(other.diskType)) on \(member.server.url)")
            }
            return .replicasDiffer(
                one: "\(one) on \(first.server.url)", other: "\(other) on \(member.server.url)")
        }
        for member in members {
            guard let index = servers.index(forKey: member.server.key),
                let directories = servers.values[index].duplicateVolumes[set.id]
            else { continue }
            return .twiceOnServer(server: member.server.url, directories: directories)
        }
        if set.isAssignable { return nil }
        var layout = LayoutKey(first.info)
        layout.replication = set.row.layoutReplication
        if reducedLayouts[layout] != nil,
            set.isAssignableWithOneFewer || (set.isAssignableAlone && DiskServers(self).hasOneLeft)
        {
            return nil
        }
        let urls = members.map(\.server.url)
        if !set.isWhole {
            return .missingReplicas(have: urls, want: max(set.wanted, set.row.members.count))
        }
        if members.count > set.wanted { return .extraReplicas(have: urls, want: set.wanted) }
        for member in members where !members.contains(where: \.server.isSilent) {
            guard let peer = set.failingPeer(of: member) else { continue }
            return .peerFailure(server: member.server.url, peer: peer.server.url)
        }
        return members.first(where: \.server.isSilent).map { .notResponding(server: $0.server.url) }
            ?? .reconciling
    }
}
