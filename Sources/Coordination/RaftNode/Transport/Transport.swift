import Bytes
import Log
import Raft
import Sockets

/// Maintains the connections to other masters and routes messages over them.
///
/// It is confined to the event loop of its owner, ``Driver``.
final class Transport {
    /// The number of queued bytes per connection at which Raft messages are dropped.
    static let queueLimit = 8 << 20
    /// The number of queued bytes at which a connection gets no more duplicate messages.
    ///
    /// If there are several connections to a master, `send` duplicates heartbeats and votes on all
    /// of them.
    private static let duplicateQueueLimit = 64 << 10

    /// An open connection and its handshake state.
    struct Link {
        let connection: PeerConnection
        /// The peer's latest handshake, if any.
        var hello: Hello?
        /// Whether this is a short-lived connection without Raft messages.
        var isProbe = false
        /// The handshake last sent to the peer.
        var said: Hello?
        /// The output queued until the next `flush`.
        var buffer = ByteBuffer()
    }

    /// The reconnection state of an address to stay connected to.
    struct Dial {
        enum State {
            case idle, connecting, connected
            case waiting(LoopTimer)
        }

        let address: String
        var state = State.idle
        /// The number of failures since the last handshake.
        var failures = 0
        /// The node that last responded at this address.
        var node: NodeID?
        /// Whether all connections to ``node`` were lost, with no handshake since.
        var isLost = false
        /// The handshake failures already logged, which may recur many times a second.
        var loggedFailures: Set<ContactFailure> = []
    }

    /// The callbacks into the driver.
    struct Actions {
        /// Delivers a connection's event; callable from any thread.
        var deliver: @Sendable (PeerConnection, Received) -> Void
        /// Runs a closure on the driver's loop; callable from any thread.
        var post: @Sendable (@escaping @Sendable (Transport) -> Void) -> Void
        /// Reports a failed connection attempt.
        var unreachable: (_ address: String, ContactFailure) -> Void
        /// Reports that a node's connections are lost and its address refuses new ones.
        var gone: (NodeID) -> Void
        var nextNumber: @Sendable () -> UInt64
    }

    let loop: Loop
    /// How long sent data may remain unacknowledged before a connection is closed.
    let stallLimit: Milliseconds
    /// The formats that this node reads, for its handshakes.
    private let support: FormatSupport
    /// The upper bound of the reconnect backoff.
    var redialLimit: Milliseconds = 1000
    let logger: Logger
    var actions: Actions
    /// The object through which the driver reports problems with other masters.
    var watch: PeerWatch?
    private(set) var links: [Link] = []
    private var dials: [Dial] = []
    private var isClosed = false

    init(
        loop: Loop, stallLimit: Milliseconds, support: FormatSupport, logger: Logger,
        actions: Actions
    ) {
        self.support = support
        self.loop = loop
        self.stallLimit = stallLimit
        self.logger = logger
        self.actions = actions
    }

    // MARK: Sending

    /// Queues a message; returns `false` if the recipient is not connected or its queue is full.
    func send(_ message: Message) -> Bool {
        guard let index = route(to: message.to) else { return false }
        let waiting = links[index].connection.queuedBytes + links[index].buffer.readableBytes
        guard waiting < Transport.queueLimit else { return false }
        let frame = Frame(kind: .message, payload: message.encoded)
        write(frame, at: index)
        guard message.isHeartbeatOrVote else { return true }
        // Duplicate heartbeats and votes on the other connections, since packet loss may stall one.
        for other in links.indices where other != index && leads(other, to: message.to) {
            write(frame, at: other)
        }
        return true
    }

    private func leads(_ index: Int, to node: NodeID) -> Bool {
        links[index].hello?.node == node && !links[index].isProbe
            && links[index].connection.queuedBytes < Transport.duplicateQueueLimit
    }

    /// Queues a frame on the connection with this number, if it is still open.
    func write(_ frame: Frame, to number: UInt64) {
        guard let index = links.firstIndex(where: { $0.connection.number == number }) else {
            return
        }
        write(frame, at: index)
    }

    /// Sends what was queued, one write for each connection.
    func flush() {
        for index in links.indices where links[index].buffer.readableBytes > 0 {
            links[index].connection.write(links[index].buffer)
            links[index].buffer = ByteBuffer()
        }
    }

    /// Resends this node's handshake on every connection for which it has changed.
    func greet(_ hello: (_ node: NodeID?, _ dialedAs: String) -> Hello) {
        for index in links.indices where !links[index].isProbe { greet(hello, at: index) }
    }

    private func greet(_ greeting: (_ node: NodeID?, _ dialedAs: String) -> Hello, at index: Int) {
        let peer = links[index].hello
        var hello = greeting(peer?.node, links[index].connection.dialed ?? "")
        if let peer, peer.formats.level >= MarkedBootID.levelWithField { hello.support = support }
        guard hello.isNew(since: links[index].said) else { return }
        links[index].said = hello
        write(Frame(kind: .hello, payload: hello.encoded), at: index)
    }

    private func write(_ frame: Frame, at index: Int) { frame.write(to: &links[index].buffer) }

    /// Returns the link for a node's messages: an outbound one, else the newest inbound one.
    private func route(to node: NodeID) -> Int? {
        var found: Int?
        for index in links.indices where links[index].hello?.node == node && !links[index].isProbe {
            if links[index].connection.dialed != nil { return index }
            found = index
        }
        return found
    }

    /// Returns the id (`number`) of the connection that carries messages to `node`, if there is
    /// one.
    func connection(to node: NodeID) -> UInt64? {
        route(to: node).map { links[$0].connection.number }
    }

    /// Returns the number of bytes queued on a connection, or `nil` if it has closed.
    func queuedBytes(in number: UInt64) -> Int? {
        links.first { $0.connection.number == number }
            .map { $0.connection.queuedBytes + $0.buffer.readableBytes }
    }

    /// Whether any connection leads to a node.
    func reaches(_ node: NodeID) -> Bool { route(to: node) != nil }

    // MARK: Connections

    /// Registers a new connection and queues the handshake.
    func opened(
        _ connection: PeerConnection, saying hello: (_ node: NodeID?, _ dialedAs: String) -> Hello
    ) {
        guard !isClosed else { return connection.close() }
        if let address = connection.dialed {
            guard let dial = dials.firstIndex(where: { $0.address == address }) else {
                return connection.close()
            }
            dials[dial].state = .connected
        }
        var link = Link(connection: connection)
        if connection.dialed != nil { link.buffer.writeBytes(RaftPreface.magic) }
        links.append(link)
        greet(hello, at: links.count - 1)
    }

    /// Records a peer's handshake, and returns the previous one on that connection.
    func heard(_ hello: Hello, isProbe: Bool, on connection: PeerConnection) -> Hello? {
        guard let index = links.firstIndex(where: { $0.connection === connection }) else {
            return nil
        }
        let before = links[index].hello
        links[index].hello = hello
        links[index].isProbe = isProbe
        for dial in dials.indices where dials[dial].address == connection.dialed {
            dials[dial].failures = 0
            dials[dial].node = hello.node
            dials[dial].loggedFailures = []
        }
        for dial in dials.indices where dials[dial].node == hello.node {
            dials[dial].isLost = false
        }
        return before
    }

    func link(of connection: PeerConnection) -> Link? {
        links.first { $0.connection === connection }
    }

    /// Returns the node connected at a dialed address.
    func node(at address: String) -> NodeID? {
        links.first { $0.connection.dialed == address }?.hello?.node
    }

    /// Returns the latest handshake of a connected node.
    func hello(of node: NodeID) -> Hello? { route(to: node).flatMap { links[$0].hello } }

    func hello(of connection: PeerConnection) -> Hello? {
        links.first { $0.connection === connection }?.hello
    }

    /// Removes a closed connection and schedules the reconnect.
    func closed(_ connection: PeerConnection, reason: ContactFailure) {
        guard let index = links.firstIndex(where: { $0.connection === connection }) else { return }
        let link = links.remove(at: index)
        if let hello = link.hello, !link.isProbe {
            // A name that leads to this node itself is dialed again every second.
            logger.log(
                hello.boot == link.said?.boot ? .debug : .info, "connection lost",
                metadata: ["master": "\(connection.name)", "reason": "\(reason)"])
            for dial in dials.indices where dials[dial].node == hello.node {
                dials[dial].isLost = !reaches(hello.node)
                if dials[dial].isLost { dialSoon(dial) }
            }
        } else if !link.isProbe, isNew(reason, of: connection) {
            logger.warning(
                "connection closed",
                metadata: ["remote": "\(connection.name)", "reason": "\(reason)"])
        }
        if let address = connection.dialed,
            let dial = dials.firstIndex(where: { $0.address == address })
        {
            if link.hello == nil {
                dials[dial].failures += 1
                actions.unreachable(address, reason)
            }
            dials[dial].state = .idle
            schedule(dial)
        }
    }

    private func isNew(_ complaint: ContactFailure, of connection: PeerConnection) -> Bool {
        guard let dial = dials.firstIndex(where: { $0.address == connection.dialed }) else {
            return true
        }
        // Remember several reasons, not just the last one. The same rejection may arrive with a
        // `Goodbye` message on one attempt, and as a closed connection on the next.
        if dials[dial].loggedFailures.count >= 16 { dials[dial].loggedFailures = [] }
        return dials[dial].loggedFailures.insert(complaint).inserted
    }

    // MARK: Dialing

    /// Sets the addresses to stay connected to, and closes outbound connections to any others.
    func setTargets(_ addresses: [String]) {
        guard !isClosed, addresses != dials.map(\.address) else { return }
        for index in dials.indices.reversed() where !addresses.contains(dials[index].address) {
            let gone = dials.remove(at: index)
            if case .waiting(let task) = gone.state { task.cancel() }
            for link in links where link.connection.dialed == gone.address {
                link.connection.close()
            }
        }
        for address in addresses where !dials.contains(where: { $0.address == address }) {
            dials.append(Dial(address: address))
            schedule(dials.count - 1)
        }
        // Keep the caller's order, so that the next call with the same list returns early.
        dials.sort { a, b in
            (addresses.firstIndex(of: a.address) ?? 0) < (addresses.firstIndex(of: b.address) ?? 0)
        }
    }

    /// Dials an address immediately if it is in backoff.
    func dialNow(_ address: String) {
        if let index = dials.firstIndex(where: { $0.address == address }) { dialSoon(index) }
    }

    private func dialSoon(_ index: Int) {
        guard case .waiting(let task) = dials[index].state else { return }
        task.cancel()
        dials[index].state = .idle
        dials[index].failures = 0
        schedule(index)
    }

    private func schedule(_ index: Int) {
        guard !isClosed, case .idle = dials[index].state else { return }
        let address = dials[index].address
        let delay = delay(failures: dials[index].failures)
        guard delay > 0 else { return connect(index) }
        let post = actions.post
        dials[index].state = .waiting(
            loop.after(.milliseconds(delay)) { post { $0.dialAgain(address) } })
    }

    private func dialAgain(_ address: String) {
        guard let index = dials.firstIndex(where: { $0.address == address }),
            case .waiting = dials[index].state
        else { return }
        dials[index].state = .idle
        connect(index)
    }

    /// Returns the reconnect delay in milliseconds.
    ///
    /// The first attempt is immediate, and the second waits 10 ms. Later delays double from 50 ms
    /// up to `redialLimit`, with jitter.
    private func delay(failures: Int) -> Int64 {
        switch failures {
        case 0: return 0
        case 1: return 10
        default:
            let longest = max(50, min(Int64(redialLimit), 50 << Int64(min(failures - 2, 5))))
            return Int64.random(in: max(50, longest / 2)...longest)
        }
    }

    private func connect(_ index: Int) {
        guard !isClosed else { return }
        let address = dials[index].address
        dials[index].state = .connecting
        let deliver = actions.deliver
        let post = actions.post
        let number = actions.nextNumber()
        let stallLimit = stallLimit
        Dialing.connect(address, on: loop) { result in
            switch result {
            case .success(let socket):
                PeerConnection(
                    socket, number: number, dialed: address, stallLimit: stallLimit,
                    deliver: deliver
                ).begin()
            case .failure(let failure):
                post { $0.dialFailed(address, reason: failure) }
            }
        }
    }

    private func dialFailed(_ address: String, reason: ContactFailure) {
        guard let index = dials.firstIndex(where: { $0.address == address }) else { return }
        guard case .connecting = dials[index].state else { return }
        logger.debug(
            "cannot connect to master", metadata: ["master": "\(address)", "reason": "\(reason)"])
        dials[index].state = .idle
        dials[index].failures += 1
        if reason == .refused, dials[index].isLost, let node = dials[index].node,
            !reaches(node)
        {
            dials[index].isLost = false
            actions.gone(node)
        }
        schedule(index)
        actions.unreachable(address, reason)
    }

    /// Closes all connections and stops dialing.
    func close() {
        isClosed = true
        for dial in dials {
            if case .waiting(let task) = dial.state { task.cancel() }
        }
        dials = []
        for link in links { link.connection.close() }
        links = []
    }
}

extension Message {
    /// Whether this is a heartbeat or election message, which is small and safe to duplicate.
    fileprivate var isHeartbeatOrVote: Bool {
        switch body {
        case .heartbeat, .heartbeatReply, .preVote, .preVoteReply, .vote, .voteReply: true
        default: false
        }
    }
}
