import Cluster
import Model
import ReplicaControl

/// What has happened to uploads in this term, beyond what heartbeats and gateways report.
///
/// Nothing here is a verdict. ``UploadTrial`` checks each refusal against the present state, so a
/// refusal stops counting as soon as the same assign would succeed.
package struct ClientEvidence: Sendable {
    /// The most refused requests that are remembered.
    private static let refusalLimit = 16
    /// How long a refusal is remembered.
    private static let refusalMemory = Duration.seconds(300)

    private var refusals: [(request: RequestedLayout, at: ContinuousClock.Instant)] = []
    private var servers: (digest: Int, since: ContinuousClock.Instant)?

    /// Notes an assign that has found no volume.
    mutating func noteRefusal(of request: RequestedLayout, at now: ContinuousClock.Instant) {
        refusals.removeAll {
            $0.request.collection.isExactly(request.collection)
                && $0.request.usesDefaultPlacement == request.usesDefaultPlacement
        }
        refusals = refusals.suffix(Self.refusalLimit - 1) + [(request, now)]
    }

    func refusedRequests(at now: ContinuousClock.Instant) -> [RequestedLayout] {
        refusals.filter { now - $0.at < Self.refusalMemory }.map(\.request)
    }

    /// Returns a number that changes when a server comes or goes, or its faults change.
    static func digest(of topology: Topology) -> Int {
        topology.servers.values.reduce(0) { sum, server in
            var hasher = Hasher()
            hasher.combine(server.link.connection)
            hasher.combine(server.isSilent || server.isLeaving)
            hasher.combine(server.condition.problems.count)
            hasher.combine(server.condition.peerFailures.count)
            return sum &+ hasher.finalize()
        }
    }

    /// Notes the servers' ``digest(of:)`` at the time of a gateway's report.
    mutating func noteServers(_ digest: Int, at now: ContinuousClock.Instant) {
        if servers?.digest != digest { servers = (digest, now) }
    }

    /// Returns for how long the servers have been as they are; an older failure may have lost its cause.
    package func steadyTime(of topology: Topology, at now: ContinuousClock.Instant) -> Duration {
        guard let servers, servers.digest == Self.digest(of: topology) else { return .zero }
        return now - servers.since
    }
}
