import Model

/// What a dial of an address gave: a new connection, the ``Hello`` of the other side.
public enum ProbeResult: Sendable, Hashable {
    /// Somebody answered.
    case answered(Hello)
    /// Nobody did: "refused", "timed out", "no such host".
    case failed(reason: String)
}

/// Where members come and go: the leader decides, others redirect to it.
///
/// One change at a time. Whether a change came to pass is seen in the core's status alone, so every
/// request may come twice, or again at another leader.
public struct JoinDesk: Sendable {
    /// What the driver has to do.
    public enum Action: Sendable, Hashable {
        /// Dial this address anew, exchange ``Hello``, close; then
        /// ``JoinDesk/probed(_:_:now:)``.
        case probe(String)
        /// Propose it; only a refusal is reported, with
        /// ``JoinDesk/changeRefused(_:_:now:)``.
        case change(MembershipChange)
        /// Hand leadership over.
        case transfer(NodeID?)
        /// The answer to a join or readdress request, by the driver's id of it.
        case answer(UInt64, JoinAnswer)
        /// The answer to an administrator's request.
        case answerAdmin(UInt64, AdminAnswer)
        /// Log it.
        case say(BootstrapLine)
    }

    /// Requests that wait at a time; more are told to come again.
    public static let requestLimit = 32
    /// A request that is not done by then is answered.
    static let baseTimeout: Milliseconds = 5000
    /// Why nothing can be changed while nobody leads.
    static let noLeader =
        "no leader is known: more than half of the masters must run and reach each other; weed raft "
        + "list names the missing ones"
    /// Pause after a change that the core did not take.
    static let refusalPause: Milliseconds = 100
    /// A probe without a result is taken for failed after this.
    static let probeTimeout: Milliseconds = 2000
    /// Election timeouts without a word from a member before its address goes to another node.
    static let replacementTimeouts: Milliseconds = 10
    /// So often nobody moves between two announcements of an address.
    static let versionLeap: UInt64 = 1 << 32
    /// A learner that has not caught up is reported this often, and a member that lost entries.
    static let learnerInterval: Milliseconds = 30_000

    /// The format of the state machine; a node that does not read it is refused.
    public var formatLevel: UInt8 = 0

    let me: NodeID
    /// The timeouts of the last status.
    var timing: RaftTiming { current?.timing ?? RaftTiming() }
    /// ``baseTimeout``, and more on slow disks and networks.
    var requestTimeout: Milliseconds { JoinDesk.baseTimeout + timing.extraWait }
    /// The time another master has to take over.
    var transferTimeout: Milliseconds { JoinDesk.probeTimeout + timing.extraWait }

    var current: RaftStatus?
    /// When that was so; silence is counted up to then.
    var statusAt: Milliseconds = 0
    /// Since when this node leads; what it never heard of before that says nothing.
    var leaderSince: Milliseconds?
    /// Nothing is proposed before, after a refusal.
    var proposeAt: Milliseconds = 0
    var leaderAddress = ""
    var jobs: [DeskJob] = []
    /// The change that was proposed, until the status shows it or this time has come.
    var pending: (change: MembershipChange, until: Milliseconds)?
    var learners: [Learner] = []
    /// Members that lost entries.
    var regressed: [Learner] = []
    var actions: [Action] = []

    /// A member that is being watched.
    struct Learner: Sendable, Hashable {
        var id: NodeID
        var reportAt: Milliseconds
    }

    /// The desk of a node.
    public init(node: NodeID) { me = node }

    /// A node wants to become a member; `id` is the driver's, for the answer.
    public mutating func join(
        _ request: JoinRequest, id: UInt64, connection: ConnectionEnds, now: Milliseconds
    ) {
        let job = DeskJob(
            id: id, kind: .join, node: request.node, boot: request.boot, address: request.address,
            until: now + requestTimeout)
        open(job, identity: request.identity, connection, now)
    }

    /// A member is reached elsewhere now.
    public mutating func readdress(
        _ request: ReaddressRequest, id: UInt64, connection: ConnectionEnds, now: Milliseconds
    ) {
        let job = DeskJob(
            id: id, kind: .readdress(version: request.version), node: request.node,
            boot: request.boot, address: request.address, until: now + requestTimeout)
        open(job, identity: request.identity, connection, now)
    }

    /// An administrator asks something.
    public mutating func admin(_ request: AdminRequest, id: UInt64, now: Milliseconds) {
        var job = DeskJob(
            id: id, kind: .add, node: 0, boot: 0, address: "", until: now + requestTimeout)
        switch request {
        case .list:
            actions.append(.answerAdmin(id, listed(now)))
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

    /// The core's state, and where its leader is reached; whenever one of them changes, and every
    /// 100 ms on a leader, for it tells which members are alive.
    public mutating func status(
        _ status: RaftStatus, leaderAddress: String?, now: Milliseconds
    ) {
        current = status
        statusAt = now
        leaderSince = status.role == .leader ? leaderSince ?? now : nil
        self.leaderAddress = leaderAddress ?? ""
        work(now)
    }

    /// What ``Action/probe(_:)`` gave.
    public mutating func probed(_ address: String, _ result: ProbeResult, now: Milliseconds) {
        for position in jobs.indices { jobs[position].probed(address, result) }
        work(now)
    }

    /// The core did not take a change.
    public mutating func changeRefused(
        _ change: MembershipChange, _ refusal: ProposalRefusal, now: Milliseconds
    ) {
        guard pending?.change == change else { return }
        pending = nil
        proposeAt = now + JoinDesk.refusalPause
        if case .invalidChange(let reason) = refusal {
            for job in jobs where job.wants == change { finish(job, .refused(reason: reason)) }
            jobs.removeAll { $0.wants == change }
        }
        // others pass by themselves: the next status or tick tries again
    }

    /// Time passes; call it every 50 to 100 ms.
    public mutating func tick(now: Milliseconds) { work(now) }

    /// What to do, in order; empties the list.
    public mutating func takeActions() -> [Action] {
        defer { actions.removeAll() }
        return actions
    }

    private mutating func open(
        _ job: DeskJob, identity: ClusterIdentity, _ connection: ConnectionEnds,
        _ now: Milliseconds
    ) {
        if let mine = current?.identity, mine != identity {
            let reason =
                mine.cluster == identity.cluster
                ? "this cluster is in epoch \(mine.epoch), the request is for epoch \(identity.epoch)"
                : "this is cluster \(mine.cluster), the request is for \(identity.cluster)"
            finish(job, .refused(reason: reason))
        } else if let objection = connection.objection(to: job.address) {
            finish(job, .refused(reason: objection))
        } else if job.kind == .join, !connection.isLocal, let hidden = hiddenMember {
            let reason =
                "member \(Texts.id(hidden.id)) is recorded as \(hidden.address), a loopback or "
                + "wildcard address; restart that master with -ip=<its address>"
            finish(job, .retry(reason: reason))
        } else {
            // the newest request of a node counts; whoever waits for an older one asks again
            for old in jobs where old.isLike(job) {
                finish(old, .retry(reason: "superseded by a newer request"))
            }
            jobs.removeAll { $0.isLike(job) }
            enqueue(job, now)
        }
    }

    /// A member that a master of another machine could not find.
    private var hiddenMember: Member? {
        current?.membership.members.first { HostPort.isOnlyHere($0.address) }
    }

    private mutating func enqueue(_ job: DeskJob, _ now: Milliseconds) {
        if jobs.count >= JoinDesk.requestLimit {
            finish(job, .retry(reason: "too many pending requests (\(jobs.count))"))
            return
        }
        jobs.append(job)
        work(now)
    }

    private func listed(_ now: Milliseconds) -> AdminAnswer {
        guard let current else {
            return .refused(reason: "this master has not joined a cluster yet")
        }
        let isLeader = current.role == .leader
        if !isLeader, let leader = current.leader, !leaderAddress.isEmpty {
            return .redirect(leader: leader, address: leaderAddress)
        }
        // With a long election timeout a leader outlasts its quorum by seconds.
        let answering = current.membership.voters.count { isAlive($0, current) }
        let leader = isLeader && answering < current.membership.quorum ? nil : current.leader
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

    /// Answers in the form that the request's kind has.
    mutating func finish(_ job: DeskJob, _ answer: JoinAnswer) {
        guard job.isAdmin else {
            actions.append(.answer(job.id, answer))
            return
        }
        let admin: AdminAnswer =
            switch answer {
            case .accepted: .ok
            case .redirect(let leader, let address): .redirect(leader: leader, address: address)
            case .retry(let reason): .refused(reason: "\(reason); try again")
            case .refused(let reason): .refused(reason: reason)
            case .duplicate(let address): .refused(reason: "it is already running at \(address)")
            }
        actions.append(.answerAdmin(job.id, admin))
    }
}
