internal import ClusterClient
internal import Model

/// The read-only requests that the dry runs of several commands share.
extension AdminSession {
    /// Runs `body` with a session, and converts its errors to command failures.
    static func reading(
        _ masters: MasterList, _ body: @escaping @Sendable (AdminSession) async throws -> Void
    ) throws(CommandFailure) {
        try with(masters) { cluster async throws(CommandFailure) in
            try await CommandFailure.catching { try await body(cluster) }
        }
    }

    /// Throws if the leader has no place for a volume with these query parameters.
    ///
    /// SeaweedFS and release 0.1 cannot be asked, and always pass.
    func checkPlacement(_ parameters: [(String, String)]) async throws(CommandFailure) {
        struct Placement: Decodable { var nodes: [String] }
        _ = try await client.find(Placement.self, at: "/vol/placement", parameters)
    }

    /// Throws if no volume takes uploads with these options, and none can be created.
    func checkRoom(for options: UploadOptions) async throws {
        let ttl = try TimeToLive(parsing: options.ttl)
        let hasVolume = try await volumes(collection: options.collection).contains { volume in
            let info = volume.info
            return volume.reason == nil && info.ttl.seconds == ttl.seconds
                && ["", "\(info.replication)"].contains(options.replication)
                && info.diskType == (options.disk == "hdd" ? "" : options.disk)
                && volume.replicas.contains { ["", $0.dataCenter].contains(options.dataCenter) }
        }
        guard !hasVolume else { return }
        try await checkPlacement([
            ("collection", options.collection), ("replication", options.replication),
            ("ttl", options.ttl), ("disk", options.disk), ("dataCenter", options.dataCenter),
        ])
    }
}

extension ListedVolume {
    /// The number of files, the size and the servers, for messages.
    var contents: String {
        guard unconverted == nil else { return "SeaweedFS's shards on \(shardHolders.listed())" }
        guard !replicas.isEmpty else { return "no replica is connected" }
        return "\(Quantity.count(files, "file")), \(Quantity.size(info.size)), on "
            + Set(replicas.map(\.node.http) + shardHolders).sorted().listed()
    }
}

extension [ListedVolume] {
    /// A clause to append to a count of these volumes' files; empty if the count is complete.
    var uncounted: String {
        (contains { $0.replicas.isEmpty && $0.unconverted == nil }
            ? "; the files of unavailable volumes are not counted" : "")
            + (contains { $0.unconverted != nil }
                ? "; the files in SeaweedFS's shards are not counted" : "")
    }
}
