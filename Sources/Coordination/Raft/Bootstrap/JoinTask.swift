/// A Raft membership request in progress in ``JoinCoordinator``.
struct JoinTask: Sendable, Hashable {
    enum Kind: Sendable, Hashable {
        case join, add, remove, transfer
        case readdress(version: UInt64)
    }

    /// The state of a connection attempt that finds out which node is at an address.
    enum Probe: Sendable, Hashable {
        case wanted
        case sent(Milliseconds)
        case done(ProbeResult)
    }

    /// The request id, by which the response is routed.
    let id: UInt64
    var kind: Kind
    /// The node that the request is about.
    ///
    /// In a `transfer`, 0 means any voter. In an `add`, the value is 0 until a probe identifies the
    /// node at ``address``.
    var node: NodeID
    /// The random id of the requesting process; see ``Hello/boot``.
    let boot: UInt64
    var address: String
    /// The deadline for the response.
    var until: Milliseconds
    /// The probe that identifies the node at ``address``.
    var probe = Probe.wanted
    /// The probe that identifies the node at the member's previous address.
    var oldProbe = Probe.wanted
    var oldAddress = ""
    /// The membership change that the coordinator must propose to fulfill this request.
    var wants: MembershipChange?
    /// When a leadership transfer was started for this request.
    var transferAt: Milliseconds?
    /// Why the request has not completed yet.
    var pendingReason: String?

    init(
        id: UInt64, kind: Kind, node: NodeID, boot: UInt64, address: String, until: Milliseconds
    ) {
        self.id = id
        self.kind = kind
        self.node = node
        self.boot = boot
        self.address = address
        self.until = until
    }

    var isAdmin: Bool {
        switch kind {
        case .add, .remove, .transfer: true
        case .join, .readdress: false
        }
    }

    /// Returns whether `other` repeats this join or readdress request: it has the same kind and
    /// node.
    func isLike(_ other: JoinTask) -> Bool {
        guard node == other.node else { return false }
        return switch (kind, other.kind) {
        case (.join, .join), (.readdress, .readdress): true
        default: false
        }
    }

    /// Returns whether a leadership transfer or a removal has succeeded; `false` for other
    /// requests.
    ///
    /// Called when this node is not the leader, because these two requests can end its leadership
    /// by succeeding.
    func isDone(as status: RaftStatus, leader: NodeID?) -> Bool {
        switch kind {
        case .transfer:
            transferAt != nil && leader != nil && (node == 0 || node == leader)
        case .remove:
            pendingReason != nil && status.membership[node] == nil
                && status.commit >= status.membershipIndex
        case .join, .add, .readdress: false
        }
    }

    mutating func probed(_ address: String, _ result: ProbeResult) {
        if case .sent = probe, address == self.address { probe = .done(result) }
        if case .sent = oldProbe, address == oldAddress { oldProbe = .done(result) }
    }
}
