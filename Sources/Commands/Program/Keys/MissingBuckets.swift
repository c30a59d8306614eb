import BucketMessages
import ClusterClient
import Flags
import Gateway
import Model

/// Finds the buckets in a new key's actions that do not exist, and so may be misspelt.
enum MissingBuckets {
    /// After this time, no further master is tried.
    private static let timeout = Duration.seconds(2)

    /// Returns a warning for each such bucket, or none if no cluster can be asked.
    static func warnings(for key: ListedKey, in path: String, _ cluster: KeyCluster) -> [String] {
        let wanted = key.actions.compactMap { action in
            BucketName(String(action.drop { $0 != ":" }.dropFirst().prefix { $0 != "/" }))
        }
        guard !wanted.isEmpty, let target = cluster.targets(KeyFileUse.users(of: path)).last else {
            return []
        }
        let found = try? ClusterClient.with(masters: target.masters) { client -> [String]? in
            var line = LeaderLine(target.masters, client)
            return try? await line.ask(LeaderRequest(.list), until: .now + timeout).buckets
        }
        guard let found else { return [] }
        return Set(wanted.map(\.description)).subtracting(found).sorted().map { name in
            let create = PrintedCommand.weed(
                "bucket create \(name)", master: target.masters.argument)
            return "warning: the cluster has no bucket \(name)"
                + (Spelling.nearest(to: name, in: found).map { ", but one named \($0)" } ?? "")
                + "; \(create) creates it"
        }
    }
}
