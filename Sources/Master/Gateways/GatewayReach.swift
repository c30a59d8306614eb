import BucketMessages

/// Decides whether a load balancer should do without a gateway, because it can use too few machines.
enum GatewayReach {
    /// Returns whether `report` has failures on most machines that are up, and one of `others` has none.
    ///
    /// A fault that all gateways share takes out none, since each may still serve its own machine's files.
    static func isIsolated(
        _ report: GatewayReport, beside others: [GatewayReport], in topology: Topology
    )
        -> Bool
    {
        guard !report.failures.isEmpty, others.contains(where: \.failures.isEmpty) else {
            return false
        }
        let servers = topology.servers.values.filter { !$0.isSilent }
        let failing = Set(servers.filter { report.failures[$0.url] != nil }.map(\.machine))
        return failing.count * 2 > Set(servers.map(\.machine)).count
    }
}
