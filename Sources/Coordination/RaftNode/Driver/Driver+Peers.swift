import Bytes
import Log
import Raft
import Sockets

extension Driver {
    // MARK: Connections

    /// Takes over an inbound connection; called on the connection's loop.
    func accept(_ socket: Connection, firstBytes: ByteBuffer) {
        let host = socket.remoteAddress
        let connection = PeerConnection(
            socket, number: nextNumber(), dialed: nil, stallLimit: settings.stallLimit
        ) { [weak self] in self?.deliver($0, $1) }
        guard admits(host) else {
            post(.call { $0.rejectedHost(host) })
            return connection.close(
                saying:
                    "\(host) is not a known master; run weed raft add on a member's host, or start "
                    + "the members with a -whiteList that includes it",
                as: .init(node: node, boot: boot))
        }
        connection.begin(firstBytes: firstBytes)
    }

    /// Records a rejected host, and logs it at most every ten minutes, since peers retry several
    /// times a second.
    private func rejectedHost(_ host: String) {
        bootstrap?.rejectedHost(host, now: now)
        guard refusals[host].map({ now - $0 > 600_000 }) ?? true else { return }
        if refusals.count >= Self.connectionLimit { refusals = [:] }
        refusals[host] = now
        logger.warning(
            "Raft connection rejected: not a known master or in -whiteList",
            metadata: ["remote": "\(host)"])
    }

    /// Handles an event from a connection.
    func take(_ received: Received, from connection: PeerConnection, _ time: Milliseconds) {
        switch received {
        case .opened:
            guard !isClosed, transport.links.count < Self.connectionLimit else {
                return connection.close()
            }
            transport.opened(connection, saying: hello)
        case .greeting(let hello, let isProbe):
            heard(hello, isProbe: isProbe, on: connection, time)
        case .message(let message): take(message, from: connection, time)
        case .snapshotPart(let part):
            guard let identity = bootstrap?.identity,
                transport.hello(of: connection)?.identity == identity,
                let message = assembler.add(part, from: connection.number)
            else { return }
            take(message, from: connection, time)
        case .frame(let frame): take(frame, from: connection, time)
        case .refused(let other, let otherBoot):
            guard let address = connection.dialed else { return }
            bootstrap?.refused(by: other, boot: otherBoot, at: address, now: time)
        case .closed(let reason):
            if assembler.connection == connection.number { assembler = SnapshotAssembler() }
            let link = transport.link(of: connection)
            transport.closed(connection, reason: reason)
            guard let link, !link.isProbe, let hello = link.hello else { return }
            if connection.dialed == nil {
                // The peer may still be connected through another address of this node.
                let isStillHere = transport.links.contains {
                    $0.connection.dialed == nil && !$0.isProbe && $0.hello?.boot == hello.boot
                }
                if !isStillHere { bootstrap?.left(hello.node, boot: hello.boot, now: time) }
            } else if let address = connection.dialed {
                bootstrap?.unreachable(address, reason: .other("disconnected"), now: time)
            }
        }
    }

    /// The maximum number of open connections.
    static var connectionLimit: Int { 256 }

    /// Handles a peer's handshake, from which this node also learns that the peer has restarted.
    private func heard(
        _ hello: Hello, isProbe: Bool, on connection: PeerConnection, _ time: Milliseconds
    ) {
        guard transport.link(of: connection) != nil else { return }
        let before = transport.heard(hello, isProbe: isProbe, on: connection)
        // Ignore the handshake of a one-shot connection, which may come from a command-line client.
        guard !isProbe else { return }
        if let before, before.node == hello.node, before.boot != hello.boot {
            connection.close()
            return
        }
        bootstrap?.heard(
            hello, address: connection.dialed, connection: connection.ends, now: time)
        if hello.node == node, hello.boot == boot { return connection.close() }
        guard before == nil else { return }
        reportIfTooOld(hello)
        // The boot id changes at every start, so a new one means that the leader has restarted and
        // is no longer leading.
        if status?.leader == hello.node, let lead = leaderBoot, lead.node == hello.node,
            lead.boot != hello.boot
        {
            core?.leaderGone(hello.node, now: time)
        }
        if leaderBoot?.node != hello.node || leaderBoot?.boot != hello.boot {
            noteLeaderBoot(hello)
        }
    }

    /// Records the sender's boot id if the sender is the leader.
    private func noteLeaderBoot(_ hello: Hello) {
        if status?.leader == hello.node { leaderBoot = (hello.node, hello.boot) }
    }

    /// Passes a Raft message to the core, if it comes from the connection's peer in this cluster.
    private func take(_ message: Message, from connection: PeerConnection, _ time: Milliseconds) {
        guard core != nil, stopped == nil, let hello = transport.hello(of: connection),
            let identity = bootstrap?.identity, hello.identity == identity,
            message.from == hello.node, message.to == node, !isTooOld(hello)
        else { return }
        if case .heartbeat = message.body {
            // The reply to the first copy has gone out on every connection.
            guard message != lastHeartbeat else { return }
            lastHeartbeat = message
        }
        do throws(RaftCodingError) {
            try core?.receive(message, now: time)
        } catch {
            halt("this release cannot read the Raft log: \(error)")
        }
    }

    /// Tells `Bootstrap` that `address` could not be reached.
    func unreachable(_ address: String, _ reason: ContactFailure) {
        bootstrap?.unreachable(address, reason: reason, now: now)
    }

    /// Handles a node whose process has exited: its connections are lost and new ones are refused.
    func gone(_ id: NodeID) {
        guard stopped == nil else { return }
        core?.unreachable(id)
        if status?.leader == id {
            logger.info(
                "lost connection to the leader", metadata: ["master": "\(Hexadecimal.text(id))"])
            core?.leaderGone(id, now: now)
        }
    }

    /// Returns the handshake to send to a peer.
    func hello(to other: NodeID?, dialedAs: String) -> Hello {
        guard let bootstrap else {
            var hello = Hello(node: node, boot: boot, phase: .blank, advertise: "")
            hello.dialedAs = dialedAs
            return hello
        }
        return bootstrap.hello(to: other, dialedAs: dialedAs)
    }

    /// Updates the addresses to dial, and sends each peer a new handshake if the last is outdated.
    func connect() {
        guard !isClosed else { return }
        discover(now)
        guard let bootstrap else { return }
        transport.redialLimit = bootstrap.redialLimit
        transport.setTargets(bootstrap.dialTargets)
        transport.greet(hello)
    }

    // MARK: Requests

    /// Handles a request to join, to change an address, or to administer the cluster.
    private func take(_ frame: Frame, from connection: PeerConnection, _ time: Milliseconds) {
        let number = connection.number
        do throws(RaftCodingError) {
            switch frame.kind {
            case .joinRequest:
                let request = try JoinRequest(decoding: frame.payload)
                joinCoordinator.join(
                    request, id: client(.join(number)), connection: connection.ends, now: time)
            case .readdressRequest:
                let request = try ReaddressRequest(decoding: frame.payload)
                joinCoordinator.readdress(
                    request, id: client(.readdress(number)), connection: connection.ends, now: time)
            case .adminRequest:
                guard let isForwarded = frame.payload.first else {
                    throw .truncated(what: "a request", at: 0, length: 0)
                }
                let request = try AdminRequest(decoding: Array(frame.payload.dropFirst()))
                if request != .list {
                    logger.adminRequest(
                        "raft", [("change", request.description)], from: connection.remoteHost,
                        isForwarded: isForwarded != 0)
                }
                admin(request, mayForward: isForwarded == 0) { [weak self] response in
                    self?.post(
                        .call { driver in
                            let frame = Frame(kind: .adminResponse, payload: response.encoded)
                            driver.transport.write(frame, to: number)
                        })
                }
            case .hello, .probe, .message, .joinResponse, .readdressResponse, .adminResponse,
                .goodbye,
                .snapshotPart:
                break
            }
        } catch {
            logger.warning(
                "invalid request",
                metadata: ["remote": "\(connection.name)", "error": "\(error)"])
            connection.close(saying: "\(error)")
        }
    }
}

extension AdminRequest {
    fileprivate var description: String {
        switch self {
        case .add(let address): "add \(address)"
        case .remove(let id): "remove \(Hexadecimal.text(id))"
        case .transfer(let id): "transfer to \(id.map { Hexadecimal.text($0) } ?? "any voter")"
        case .list: "list"
        }
    }
}
