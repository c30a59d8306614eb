/// The cluster identity and master addresses that a volume server persists across restarts.
public struct ClusterMemory: Sendable, Hashable {
    /// The addresses of the known masters.
    public var masters: [String]
    /// The cluster id, or an empty string until the server has joined a cluster that has one.
    public var topologyID: String
    /// The highest recovery number seen, under its released name.
    ///
    /// Recovering the masters raises the recovery number, so a master with a lower one is stale.
    public var epoch: UInt64

    /// Creates a value, which by default describes a server that has not joined a cluster.
    public init(masters: [String] = [], topologyID: String = "", epoch: UInt64 = 0) {
        self.masters = masters
        self.topologyID = topologyID
        self.epoch = epoch
    }
}
