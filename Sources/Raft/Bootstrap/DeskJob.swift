/// A request at a ``JoinDesk``.
struct DeskJob: Sendable, Hashable {
    enum Kind: Sendable, Hashable {
        case join, add, remove, transfer
        case readdress(version: UInt64)
    }

    enum Probe: Sendable, Hashable {
        case wanted
        case sent(Milliseconds)
        case done(ProbeResult)
    }

    /// The driver's, for the answer.
    let id: UInt64
    var kind: Kind
    /// Whose membership it is about; of an addition known once its address answered, else 0.
    var node: NodeID
    /// The process that asks.
    let boot: UInt64
    var address: String
    /// It is answered by then.
    var until: Milliseconds
    /// Tells who answers at ``address``.
    var probe = Probe.wanted
    /// Tells who answers at the address the member had.
    var oldProbe = Probe.wanted
    var oldAddress = ""
    /// What it wants proposed now.
    var wants: MembershipChange?
    /// Leadership was asked to go elsewhere.
    var transferAt: Milliseconds?
    /// Why it is not done.
    var obstacle: String?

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

    /// The same node asks the same.
    func isLike(_ other: DeskJob) -> Bool {
        guard node == other.node else { return false }
        return switch (kind, other.kind) {
        case (.join, .join), (.readdress, .readdress): true
        default: false
        }
    }

    /// Whether what was begun on a leader came to its end by making another one lead.
    func isDone(as status: RaftStatus, leader: NodeID?) -> Bool {
        switch kind {
        case .transfer:
            transferAt != nil && leader != nil && (node == 0 || node == leader)
        case .remove:
            obstacle != nil && status.membership[node] == nil
                && status.commit >= status.membershipIndex
        case .join, .add, .readdress: false
        }
    }

    mutating func probed(_ address: String, _ result: ProbeResult) {
        if case .sent = probe, address == self.address { probe = .done(result) }
        if case .sent = oldProbe, address == oldAddress { oldProbe = .done(result) }
    }
}
