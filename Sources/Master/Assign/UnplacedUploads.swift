import Allocation
import Cluster
import Model
package import Pages

/// The collections whose uploads have recently failed because no servers fit their defaults.
///
/// Such a collection may have no volume whose health would show this. An impossible setting that a
/// client has chosen is no fault.
package struct UnplacedUploads: Sendable {
    private static let limit = 16
    /// How long a failure is reported while its cause remains.
    private static let memory = Duration.seconds(300)

    private var failures: [(request: RequestedLayout, at: Duration)] = []

    /// Notes an assign that has found no volume.
    mutating func note(_ request: RequestedLayout, in topology: Topology, now: Duration) {
        guard request.usesDefaultPlacement, Self.reason(request, topology) != nil else { return }
        failures.removeAll { $0.request.collection.isExactly(request.collection) }
        failures = failures.suffix(Self.limit - 1) + [(request, now)]
    }

    package func issues(in topology: Topology, now: Duration) -> [HealthIssue] {
        let reasons = failures.filter { now - $0.at < Self.memory }
            .compactMap { Self.reason($0.request, topology) }
        // A cluster without volume servers has an issue of its own.
        guard !reasons.isEmpty, !topology.servers.isEmpty else { return [] }
        return [
            HealthIssue(
                .unwritable, "Uploads with the default settings fail",
                reasons: reasons.sorted().limited,
                remedy: UnplacedDefaults.remedy)
        ]
    }

    private static func reason(_ request: RequestedLayout, _ topology: Topology) -> String? {
        let name = request.collection
        let key = topology.layout(for: request)
        return topology.lackOfServers(for: key.replication, diskType: key.diskType).map {
            (name.isEmpty ? "the default collection" : "collection \(name.shellWord)") + ": \($0)"
        }
    }
}
