import Model

/// The result of opening a new connection to find out which node is at an address.
public enum ProbeResult: Sendable, Hashable {
    /// A node responded with this handshake.
    case responded(Hello)
    /// The connection failed, for example with "refused", "timed out" or "no such host".
    case failed(reason: String)
}

/// Handles requests to add, remove or readdress Raft members, and to transfer leadership.
///
/// The leader proposes one change at a time; other nodes redirect to it. A request is complete when
/// the status of ``RaftCore`` shows its effect, so it can safely be repeated, even at another
/// leader. The type performs no I/O: its owner, the driver, carries out its actions.
public struct JoinCoordinator: Sendable {
    /// An action for the driver to carry out.
    public enum Action: Sendable, Hashable {
        /// Exchange ``Hello`` on a new connection, close it, and call
        /// ``JoinCoordinator/probed(_:_:now:)``.
        case probe(String)
        /// Propose the change, and report a refusal to ``JoinCoordinator/changeRefused(_:_:now:)``.
        case change(MembershipChange)
        /// Transfer leadership to the given voter, or to any voter if `nil`.
        case transfer(NodeID?)
        /// Respond to the join or readdress request with this id.
        case respond(UInt64, JoinResponse)
        /// Respond to the admin request with this id.
        case respondToAdmin(UInt64, AdminResponse)
        /// Log the message.
        case say(BootstrapLine)
    }

    /// The maximum number of pending requests; further ones are told to retry.
    public static let requestLimit = 32
    /// The request timeout on fast disks and networks.
    static let baseTimeout: Milliseconds = 5000
    /// The error message for a request that times out without a leader.
    static let noLeader =
        "no leader is known: more than half of the masters must run and reach each other; weed raft "
        + "list names the missing ones"
    /// The delay before proposing again after the core refused a change.
    static let refusalPause: Milliseconds = 100
    static let probeTimeout: Milliseconds = 2000
    /// How long a Raft member must be silent before it is replaced, as a multiple of the response
    /// timeout.
    static let replacementTimeouts: Milliseconds = 10
    /// The smallest increase of ``Member/addressVersion`` that is rejected as implausible.
    static let versionJumpLimit: UInt64 = 1 << 32
    /// The interval between log messages about a lagging learner or a member that lost entries.
    static let learnerInterval: Milliseconds = 30_000

    /// The format of the state machine; a node that cannot read it may not join.
    public var formatLevel: UInt8 = 0

    let me: NodeID
    var timing: RaftTiming { current?.timing ?? RaftTiming() }
    /// ``baseTimeout`` plus an allowance for slow disks and networks.
    var requestTimeout: Milliseconds { JoinCoordinator.baseTimeout + timing.extraWait }
    /// The timeout of a leadership transfer.
    var transferTimeout: Milliseconds { JoinCoordinator.probeTimeout + timing.extraWait }

    var current: RaftStatus?
    /// When `current` was reported; a member's silence is measured up to this time.
    var statusAt: Milliseconds = 0
    /// When this node became leader and began to track which members are alive.
    var leaderSince: Milliseconds?
    /// The earliest time for the next proposal after a refusal.
    var proposeAt: Milliseconds = 0
    var leaderAddress = ""
    var jobs: [JoinTask] = []
    /// The proposed change that is not committed yet, and its deadline.
    var pending: (change: MembershipChange, until: Milliseconds)?
    var learners: [Learner] = []
    /// The members that have lost log entries they had acknowledged.
    var regressed: [Learner] = []
    var actions: [Action] = []

    /// A learner or a member that has lost log entries, and the time of the next log message about
    /// it.
    struct Learner: Sendable, Hashable {
        var id: NodeID
        var reportAt: Milliseconds
    }

    /// Creates the coordinator of a node.
    public init(node: NodeID) { me = node }

    /// Handles a join request; the response carries the same `id`.
    public mutating func join(
        _ request: JoinRequest, id: UInt64, connection: ConnectionEnds, now: Milliseconds
    ) {
        let job = JoinTask(
            id: id, kind: .join, node: request.node, boot: request.boot, address: request.address,
            until: now + requestTimeout)
        open(job, identity: request.identity, connection, now)
    }

    /// Handles a member's request to change its recorded address.
    public mutating func readdress(
        _ request: ReaddressRequest, id: UInt64, connection: ConnectionEnds, now: Milliseconds
    ) {
        let job = JoinTask(
            id: id, kind: .readdress(version: request.version), node: request.node,
            boot: request.boot, address: request.address, until: now + requestTimeout)
        open(job, identity: request.identity, connection, now)
    }

    /// Handles an admin request.
    public mutating func admin(_ request: AdminRequest, id: UInt64, now: Milliseconds) {
        var job = JoinTask(
            id: id, kind: .add, node: 0, boot: 0, address: "", until: now + requestTimeout)
        switch request {
        case .list:
            actions.append(.respondToAdmin(id, listed(now)))
            return
        case .add(let address):
            job.address = address
            guard HostPort(address) != nil else {
                finish(job, .refused(reason: "\(address) is not host:port"))
                return
            }
        case .remove(let node):
            job.kind = .remove
            job.node = node
        case .transfer(let node):
            job.kind = .transfer
            job.node = node ?? 0
        }
        enqueue(job, now)
    }

    /// Records the core's status and the leader's address.
    ///
    /// Call it when either changes, and every 100 ms on a leader, which uses the status to tell
    /// which members are alive.
    public mutating func status(
        _ status: RaftStatus, leaderAddress: String?, now: Milliseconds
    ) {
        current = status
        statusAt = now
        leaderSince = status.role == .leader ? leaderSince ?? now : nil
        self.leaderAddress = leaderAddress ?? ""
        work(now)
    }

    /// Records the result of ``Action/probe(_:)``.
    public mutating func probed(_ address: String, _ result: ProbeResult, now: Milliseconds) {
        for position in jobs.indices { jobs[position].probed(address, result) }
        work(now)
    }

    /// Records that the core refused a proposed change.
    public mutating func changeRefused(
        _ change: MembershipChange, _ refusal: ProposalRefusal, now: Milliseconds
    ) {
        guard pending?.change == change else { return }
        pending = nil
        proposeAt = now + JoinCoordinator.refusalPause
        if case .invalidChange(let reason) = refusal {
            for job in jobs where job.wants == change { finish(job, .refused(reason: reason)) }
            jobs.removeAll { $0.wants == change }
        }
        // Other refusals are transient, and a later status or tick retries the change.
    }

    /// Advances the timers; call it every 50 to 100 ms.
    public mutating func tick(now: Milliseconds) { work(now) }

    /// Returns and clears the pending actions, which must be carried out in order.
    public mutating func takeActions() -> [Action] {
        defer { actions.removeAll() }
        return actions
    }

    private mutating func open(
        _ job: JoinTask, identity: ClusterIdentity, _ connection: ConnectionEnds,
        _ now: Milliseconds
    ) {
        if let mine = current?.identity, mine != identity {
            let reason =
                mine.cluster == identity.cluster
                ? "this cluster is in epoch \(mine.recoveryNumber), the request is for epoch \(identity.recoveryNumber)"
                : "this is cluster \(mine.cluster), the request is for \(identity.cluster)"
            finish(job, .refused(reason: reason))
        } else if let rejectionReason = connection.rejectionReason(to: job.address) {
            finish(job, .refused(reason: rejectionReason))
        } else if job.kind == .join, !connection.isLocal, let hidden = loopbackMember {
            let reason =
                "member \(BootstrapMessages.id(hidden.id)) is recorded as \(hidden.address), a loopback or "
                + "wildcard address; restart that master with -ip=<its address>"
            finish(job, .retry(reason: reason))
        } else {
            // A node's latest request supersedes its earlier ones.
            for old in jobs where old.isLike(job) {
                finish(old, .retry(reason: "superseded by a newer request"))
            }
            jobs.removeAll { $0.isLike(job) }
            enqueue(job, now)
        }
    }

    /// A member whose recorded address cannot be reached from other machines.
    private var loopbackMember: Member? {
        current?.membership.members.first { HostPort.isOnlyHere($0.address) }
    }

    private mutating func enqueue(_ job: JoinTask, _ now: Milliseconds) {
        if jobs.count >= JoinCoordinator.requestLimit {
            finish(job, .retry(reason: "too many pending requests (\(jobs.count))"))
            return
        }
        jobs.append(job)
        work(now)
    }

    private func listed(_ now: Milliseconds) -> AdminResponse {
        guard let current else {
            return .refused(reason: "this master has not joined a cluster yet")
        }
        let isLeader = current.role == .leader
        if !isLeader, let leader = current.leader, !leaderAddress.isEmpty {
            return .redirect(leader: leader, address: leaderAddress)
        }
        // With a long election timeout, a leader steps down only seconds after losing its quorum.
        // Do not report it as leader meanwhile.
        let responding = current.membership.voters.count { isAlive($0, current) }
        let leader = isLeader && responding < current.membership.quorum ? nil : current.leader
        return .members(
            current.membership.members.map { member in
                let isMe = member.id == me
                let progress = current.progress.first { $0.id == member.id }
                let heard = progress?.lastHeard.map { now > $0 ? now - $0 : 0 }
                return AdminMember(
                    member: member, isLeader: member.id == leader,
                    match: isLeader ? (isMe ? current.durableIndex : progress?.match) : nil,
                    silentFor: isLeader ? (isMe ? 0 : heard) : nil)
            })
    }

    /// Queues the response to a request; an admin request gets the equivalent ``AdminResponse``.
    mutating func finish(_ job: JoinTask, _ response: JoinResponse) {
        guard job.isAdmin else {
            actions.append(.respond(job.id, response))
            return
        }
        let admin: AdminResponse =
            switch response {
            case .accepted: .ok
            case .redirect(let leader, let address): .redirect(leader: leader, address: address)
            case .retry(let reason): .refused(reason: "\(reason); try again")
            case .refused(let reason): .refused(reason: reason)
            case .duplicate(let address): .refused(reason: "it is already running at \(address)")
            }
        actions.append(.respondToAdmin(job.id, admin))
    }
}
