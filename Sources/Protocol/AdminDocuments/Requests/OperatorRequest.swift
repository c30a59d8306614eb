package import Model
package import ReplicaControl

/// A job that an operator asks for, as a command sends it to `/vol/job`.
///
/// Servers are named by their addresses. The leader looks them up to make its `JobRequest`.
package enum OperatorRequest: Sendable, Hashable {
    case repair
    case replication(ReplicaPlacement)
    /// Lets the last working disk of a machine take writes alone.
    case degrade
    case migrate(diskType: String)
    case remove(node: String, isForced: Bool)
    /// Deletes a replica that its server cannot open.
    case discard(node: String)
    case delete
    case merge(including: String?)
    case accept(node: String?)
    case forget
    case encode(ShardRatio?, isForced: Bool, domain: FailureDomain?)
    case tier
    case decode(isForced: Bool)
    case verifyShards
    case discardShards
    case discardUpload

    /// The values of the parameter `kind`.
    package enum Kind: String, Sendable, CaseIterable {
        case repair, replication, migrate, remove, discard, delete, merge, accept, forget
        case encode, tier, decode, verifyShards, discardShards, discardUpload, degrade

        /// Whether `/vol/job` takes `dryRun` with this kind.
        package var allowsDryRun: Bool {
            switch self {
            case .encode, .tier, .decode, .discardShards: true
            case .repair, .replication, .migrate, .remove, .discard, .delete, .merge, .accept,
                .forget, .verifyShards, .discardUpload, .degrade:
                false
            }
        }

        /// Lists kinds for a message, as in `encode, tier or decode`.
        package static func alternatives(_ kinds: [Kind]) -> String {
            let names = kinds.map(\.rawValue)
            return "\(names.dropLast().joined(separator: ", ")) or \(names.last ?? "")"
        }
    }

    /// Returns the query that asks for this job on a volume.
    package func query(for volume: VolumeID) -> [(String, String)] {
        func query(_ kind: Kind, _ details: KeyValuePairs<String, String?> = [:])
            -> [(String, String)]
        {
            [("kind", kind.rawValue), ("volumeId", "\(volume)")] + givenParameters(details)
        }
        return switch self {
        case .repair: query(.repair)
        case .degrade: query(.degrade)
        case .replication(let setting): query(.replication, ["replication": "\(setting)"])
        case .migrate(let diskType): query(.migrate, ["disk": diskType])
        case .remove(let node, let isForced):
            query(.remove, ["node": node, "force": "\(isForced)"])
        case .discard(let node): query(.discard, ["node": node])
        case .delete: query(.delete)
        case .merge(let node): query(.merge, ["node": node])
        case .accept(let node): query(.accept, ["node": node])
        case .forget: query(.forget)
        case .encode(let ratio, let isForced, let domain):
            query(
                .encode,
                [
                    "force": "\(isForced)", "shards": ratio?.description,
                    "survive": domain?.description,
                ])
        case .tier: query(.tier)
        case .decode(let isForced): query(.decode, ["force": "\(isForced)"])
        case .verifyShards: query(.verifyShards)
        case .discardShards: query(.discardShards)
        case .discardUpload: query(.discardUpload)
        }
    }

    /// Reads the job of a query; ``QueryParameters/volumeID()`` reads its volume.
    package init<Query: QueryParameters>(_ query: Query) throws(Query.Failure) {
        guard let kind = Kind(rawValue: query["kind"]) else {
            throw Query.invalid("kind is required: \(Kind.alternatives(Kind.allCases))")
        }
        switch kind {
        case .repair: self = .repair
        case .degrade: self = .degrade
        case .replication: self = .replication(try query.replication())
        case .migrate: self = .migrate(diskType: try query.diskType())
        case .remove:
            let isForced = try query.flag("force")
            self = .remove(node: try query.node(), isForced: isForced)
        case .discard: self = .discard(node: try query.node())
        case .delete: self = .delete
        case .merge: self = .merge(including: query.text("node"))
        case .accept: self = .accept(node: query.text("node"))
        case .forget: self = .forget
        case .encode:
            self = .encode(
                try query.ratio(), isForced: try query.flag("force"),
                domain: try query.failureDomain())
        case .tier: self = .tier
        case .decode: self = .decode(isForced: try query.flag("force"))
        case .verifyShards: self = .verifyShards
        case .discardShards: self = .discardShards
        case .discardUpload: self = .discardUpload
        }
    }
}
