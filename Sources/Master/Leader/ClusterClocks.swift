import BucketMessages
package import Metrics
import Model
package import Pages
package import Platform
import ReplicaControl

/// How the clocks of the other masters, the volume servers and the gateways compare with the leader's.
///
/// A clock's *lead* is how far it is ahead of the leader's clock, and is 0 if the two agree.
package struct ClusterClocks {
    private let servers: [(url: String, clock: ClockStatus)]
    private let topology: Topology?
    private let followers: [(url: String, lead: Int64)]
    private let gateways: [(url: String, lead: Int64)]

    package init(
        _ topology: Topology?, followers: [FollowerPoll.Report], gateways: [Gateways.Row] = []
    ) {
        // A report can claim any number, and the smallest has no absolute value.
        self.gateways = gateways.map { ($0.address, max($0.report?.clockLead ?? 0, -.max)) }
        servers = topology?.sortedServers.map { ($0.url, $0.condition.clock) } ?? []
        self.topology = topology
        self.followers = followers.map { ($0.address, $0.clockLead) }
    }

    /// Returns the volume servers as references of the leader's time.
    static func references(in topology: Topology) -> [ClockTrust.Reference] {
        topology.servers.values.map {
            let clock = $0.condition.clock
            return ClockTrust.Reference(
                lead: clock.lead, isIndependent: clock.isIndependent,
                witnessed: WitnessedTime(numbers: clock.witnessed))
        }
    }

    /// The servers whose clocks differ from the leader's.
    private var unequal: [(name: String, lead: Int64)] {
        let all =
            followers.map { (name: "master \($0.url)", lead: $0.lead) }
            + servers.map { (name: "volume server \($0.url)", lead: $0.clock.lead) }
            + gateways.map { (name: "S3 gateway \($0.url)", lead: $0.lead) }
        return all.filter { $0.lead != 0 }
    }

    /// Reports unequal clocks, jumps and gaps; `own` belongs to this master, which is at `address`.
    package func issues(own: ClockTrust, at address: String) -> [HealthIssue] {
        let differences = unequal.map {
            "\($0.name) is \(Quantity.time(abs($0.lead))) \($0.lead > 0 ? "ahead of" : "behind") "
                + "master \(address)"
        }
        guard differences.isEmpty else { return [.unequalClocks(differences.limited)] }
        let jumped = servers.filter { $0.clock.jump > 0 }
        let jumps =
            (own.jump > 0 ? [("master \(address)", own.jump)] : [])
            + jumped.map { ("volume server \($0.url)", $0.clock.jump) }
        guard !jumps.isEmpty else {
            let gaps = servers.map { (server: $0.url, seconds: $0.clock.uncounted) }
            return [HealthIssue.uncountedTime(gaps)].compactMap(\.self)
        }
        let volumes = topology?.sortedServers.flatMap { $0.volumes.values.map(\.info) } ?? []
        // A clock that has jumped to the time of the others has most likely been corrected.
        return [
            .clockJump(
                jumps, isSuspect: own.jump > 0 && jumped.count == servers.count,
                confirmAt: (jumped.first ?? servers.first)?.url, volumes: volumes)
        ]
    }

    package func write(to text: inout MetricsText) {
        text.gauge(
            "weed_clock_difference_seconds",
            "Largest difference between the leader's clock and another server's; 0 if all agree."
        ) { $0.add(unequal.map { abs($0.lead) }.max() ?? 0) }
    }
}
