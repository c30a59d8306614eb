package import Model

/// The question of a dry run, as a command sends it to `/vol/plan`.
package enum PlanRequest: Sendable, Hashable {
    case job(OperatorRequest, VolumeID)
    case move(MoveRequest)
    /// Asks what a drain of a server, or of one of its directories, would do with a volume.
    case drain(VolumeID, node: String, directory: String?)
    /// Asks whether a volume's replicas can be placed as a replication setting requires.
    case placement(VolumeID, ReplicaPlacement)
    case forgetServer(node: String)

    /// The values of the parameter `kind`, besides those of ``OperatorRequest``.
    private enum Kind: String { case move, drain, placement, forgetServer }

    package var query: [(String, String)] {
        func query(_ kind: Kind, _ details: [(String, String)]) -> [(String, String)] {
            [("kind", kind.rawValue)] + details
        }
        return switch self {
        case .job(let request, let volume): request.query(for: volume)
        case .move(let request): query(.move, request.query)
        case .drain(let volume, let node, let directory):
            query(
                .drain,
                givenParameters(["volumeId": "\(volume)", "node": node, "directory": directory]))
        case .placement(let volume, let setting):
            query(.placement, [("volumeId", "\(volume)"), ("replication", "\(setting)")])
        case .forgetServer(let node): query(.forgetServer, [("node", node)])
        }
    }

    package init<Query: QueryParameters>(_ query: Query) throws(Query.Failure) {
        switch Kind(rawValue: query["kind"]) {
        case .move: self = .move(try MoveRequest(query))
        case .drain:
            self = .drain(
                try query.volumeID(), node: try query.node(), directory: query.text("directory"))
        case .placement: self = .placement(try query.volumeID(), try query.replication())
        case .forgetServer: self = .forgetServer(node: try query.node())
        case nil:
            let volume = try query.volumeID()
            self = .job(try OperatorRequest(query), volume)
        }
    }
}
