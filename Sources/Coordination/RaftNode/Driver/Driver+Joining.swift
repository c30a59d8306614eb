import Log
import Raft

/// The sender of a Raft membership request that `JoinCoordinator` has yet to respond to.
enum JoinClient: Sendable {
    /// A master that asks to join, identified by its connection number.
    case join(UInt64)
    /// A member that reports its new address, identified by its connection number.
    case readdress(UInt64)
    /// An operator's request, with the closure that takes its response.
    case admin(AdminRequest, mayForward: Bool, @Sendable (AdminResponse) -> Void)
}

extension Driver {
    /// The number of pending requests at which admin requests are refused.
    static var clientLimit: Int { 256 }
    /// The timeout of a probe, a short connection that inquires which node is at an address.
    var inquiryTimeout: Duration { .milliseconds(max(1000, 3 * timing.network)) }
    /// How long to wait for the response to a request that is sent to another master.
    var forwardTimeout: Duration { .milliseconds(10_000 + timing.extraWait) }

    /// Registers a client and returns the id for its request.
    func client(_ client: JoinClient) -> UInt64 {
        lastJoinRequestID += 1
        joinClients[lastJoinRequestID] = client
        return lastJoinRequestID
    }

    /// Submits an admin request; `respond` runs once, on the driver's loop.
    ///
    /// With `mayForward`, a follower forwards the request to the leader instead of responding with
    /// a redirect.
    func admin(
        _ request: AdminRequest, mayForward: Bool,
        _ respond: @escaping @Sendable (AdminResponse) -> Void
    ) {
        if let stopped {
            return respond(.refused(reason: "this master has stopped serving: \(stopped)"))
        }
        guard joinClients.count < Self.clientLimit else {
            return respond(.refused(reason: "too many concurrent requests; retry"))
        }
        let id = client(.admin(request, mayForward: mayForward, respond))
        joinCoordinator.admin(request, id: id, now: now)
    }

    /// Carries out the pending actions of `JoinCoordinator`, and returns whether there were any.
    func runJoinCoordinator(_ time: Milliseconds) -> Bool {
        let actions = joinCoordinator.takeActions()
        for action in actions {
            switch action {
            case .probe(let address): probe(address)
            case .change(let change): self.change(change, time)
            case .transfer(let target):
                if let refusal = startTransfer(to: target, time) {
                    logger.info(
                        "leadership transfer not started", metadata: ["reason": "\(refusal)"])
                }
            case .respond(let id, let response): self.respond(id, response)
            case .respondToAdmin(let id, let response): self.respond(id, response)
            case .say(let line): say(line)
            }
        }
        return !actions.isEmpty
    }

    /// Asks which node is at `address`, and tells `JoinCoordinator` the result.
    private func probe(_ address: String) {
        OneShotRequest.ask(
            address, as: hello(to: nil, dialedAs: address), on: loop,
            timeout: inquiryTimeout
        ) { [weak self, logger] result in
            logger.debug(
                "probed",
                metadata: ["master": "\(address)", "found": "\(String(reflecting: result))"])
            let outcome: ProbeResult =
                switch result {
                case .success(let finding): .responded(finding.hello)
                case .failure(let error): .failed(reason: "\(error)")
                }
            self?.post(.call { $0.joinCoordinator.probed(address, outcome, now: $0.now) })
        }
    }

    /// Proposes a membership change, and tells `JoinCoordinator` if it is refused.
    private func change(_ change: MembershipChange, _ time: Milliseconds) {
        do throws(ProposalRefusal) {
            guard stopped == nil, try core?.change(change, now: time) != nil else {
                return joinCoordinator.changeRefused(change, .notLeader(leader: nil), now: time)
            }
        } catch {
            joinCoordinator.changeRefused(change, error, now: time)
        }
    }

    private func respond(_ id: UInt64, _ response: JoinResponse) {
        switch joinClients.removeValue(forKey: id) {
        case .join(let number):
            transport.write(Frame(kind: .joinResponse, payload: response.encoded), to: number)
        case .readdress(let number):
            transport.write(Frame(kind: .readdressResponse, payload: response.encoded), to: number)
        case .admin, nil: break
        }
    }

    /// Responds to an admin request; instead of a redirect, it forwards the request to the leader
    /// if that is allowed.
    private func respond(_ id: UInt64, _ response: AdminResponse) {
        guard
            case .admin(let request, let mayForward, let reply) = joinClients.removeValue(
                forKey: id)
        else { return }
        guard case .redirect(let leader, let told) = response, mayForward else {
            return reply(response)
        }
        let address = route(to: leader) ?? told
        // The first byte says that the request has been forwarded, so that it is not forwarded
        // again.
        let forwarded = Frame(kind: .adminRequest, payload: [1] + request.encoded)
        OneShotRequest.ask(
            address, as: hello(to: nil, dialedAs: address), forwarded, on: loop,
            timeout: forwardTimeout
        ) { result in
            switch result {
            case .success(let finding): reply(AdminResponse(from: finding))
            case .failure(let error):
                reply(.refused(reason: "the leader at \(address) did not respond: \(error)"))
            }
        }
    }

    func updateJoinCoordinator(_ status: RaftStatus, _ time: Milliseconds) {
        let address = status.leader.flatMap { bootstrap?.told($0) }
        joinCoordinator.formatLevel = state.formatLevel
        joinCoordinator.status(status, leaderAddress: address, now: time)
    }
}

extension AdminResponse {
    /// Decodes a master's response; a missing or invalid one becomes a refusal.
    init(from finding: OneShotResult) {
        do throws(RaftCodingError) {
            guard let frame = finding.response, frame.kind == .adminResponse else {
                self = .refused(reason: "no response to the request")
                return
            }
            self = try AdminResponse(decoding: frame.payload)
        } catch {
            self = .refused(reason: "invalid response: \(error)")
        }
    }
}
