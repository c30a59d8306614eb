import Bytes
import Log
import Raft
import Sockets

/// The connections of one master and the way to each other node.
///
/// Not thread-safe: used on the driver's loop.
final class Transport {
    /// Bytes that may wait in one connection; raft messages beyond are dropped.
    static let queueLimit = 8 << 20
    /// Bytes that wait in a connection to which signs of life are sent beside the usual one.
    private static let signLimit = 64 << 10

    /// One connection as the driver sees it.
    struct Link {
        let connection: PeerConnection
        /// Who is there, as far as it said so.
        var hello: Hello?
        /// Takes no raft messages.
        var isProbe = false
        /// What was last said to it.
        var said: Hello?
        /// Written in this turn.
        var buffer = ByteBuffer()
    }

    /// An address that is to be connected.
    struct Dial {
        enum State {
            case idle, connecting, connected
            case waiting(LoopTimer)
        }

        let address: String
        var state = State.idle
        /// Failures since somebody last said who he is there.
        var failures = 0
        /// Who answered there last.
        var node: NodeID?
        /// Whether a connection to ``node`` was lost and it was not heard of since.
        var isLost = false
        /// What was said last of an end before anybody answered as a master: it may come many times a second.
        var complaints: Set<String> = []
    }

    /// What the driver does for its transport.
    struct Actions {
        /// From any thread: what a connection brought.
        var deliver: @Sendable (PeerConnection, Received) -> Void
        /// From any thread: runs this in a turn of the driver.
        var post: @Sendable (@escaping @Sendable (Transport) -> Void) -> Void
        /// Dialing failed.
        var unreachable: (_ address: String, _ reason: String) -> Void
        /// A node's connection is lost and nothing listens at its address.
        var gone: (NodeID) -> Void
        var nextNumber: @Sendable () -> UInt64
    }

    let loop: Loop
    /// Bytes that nobody acknowledges for so long end a connection.
    let stallLimit: Milliseconds
    /// Longest pause between two attempts at one address.
    var redialLimit: Milliseconds = 1000
    let logger: Logger
    var actions: Actions
    /// Where findings about other masters are published.
    var watch: PeerWatch?
    private(set) var links: [Link] = []
    private var dials: [Dial] = []
    private var isClosed = false

    init(loop: Loop, stallLimit: Milliseconds, logger: Logger, actions: Actions) {
        self.loop = loop
        self.stallLimit = stallLimit
        self.logger = logger
        self.actions = actions
    }

    // MARK: Sending

    /// Queues a message; false when there is no way or no room.
    func send(_ message: Message) -> Bool {
        guard let index = route(to: message.to) else { return false }
        let waiting = links[index].connection.queuedBytes + links[index].buffer.readableBytes
        guard waiting < Transport.queueLimit else { return false }
        let frame = Frame(kind: .message, payload: message.encoded)
        write(frame, at: index)
        guard message.isSignOfLife else { return true }
        // where packets get lost one connection may stand still while the other does not
        for other in links.indices where other != index && leads(other, to: message.to) {
            write(frame, at: other)
        }
        return true
    }

    private func leads(_ index: Int, to node: NodeID) -> Bool {
        links[index].hello?.node == node && !links[index].isProbe
            && links[index].connection.queuedBytes < Transport.signLimit
    }

    /// Queues a frame on the connection with this number, if it is there.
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

    /// Says who we are to everybody who last heard something else of importance.
    func greet(_ hello: (_ node: NodeID?, _ dialedAs: String) -> Hello) {
        for index in links.indices where !links[index].isProbe { greet(hello, at: index) }
    }

    private func greet(_ greeting: (_ node: NodeID?, _ dialedAs: String) -> Hello, at index: Int) {
        let hello = greeting(links[index].hello?.node, links[index].connection.dialed ?? "")
        guard hello.isNews(since: links[index].said) else { return }
        links[index].said = hello
        write(Frame(kind: .hello, payload: hello.encoded), at: index)
    }

    private func write(_ frame: Frame, at index: Int) { frame.write(to: &links[index].buffer) }

    /// The connection for a node's messages: one dialed, else the newest it opened.
    private func route(to node: NodeID) -> Int? {
        var found: Int?
        for index in links.indices where links[index].hello?.node == node && !links[index].isProbe {
            if links[index].connection.dialed != nil { return index }
            found = index
        }
        return found
    }

    /// The number of the connection for a node's messages.
    func connection(to node: NodeID) -> UInt64? {
        route(to: node).map { links[$0].connection.number }
    }

    /// Bytes that wait in the connection with this number; `nil` if it is gone.
    func queuedBytes(in number: UInt64) -> Int? {
        links.first { $0.connection.number == number }
            .map { $0.connection.queuedBytes + $0.buffer.readableBytes }
    }

    /// Whether any connection leads to a node.
    func reaches(_ node: NodeID) -> Bool { route(to: node) != nil }

    // MARK: Connections

    /// Greets a new connection; `hello` is what to say.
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

    /// Notes who is at the other end; returns who was there before.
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
            dials[dial].complaints = []
        }
        for dial in dials.indices where dials[dial].node == hello.node {
            dials[dial].isLost = false
        }
        return before
    }

    /// A connection that is open.
    func link(of connection: PeerConnection) -> Link? {
        links.first { $0.connection === connection }
    }

    /// Who was met at an address.
    func node(at address: String) -> NodeID? {
        links.first { $0.connection.dialed == address }?.hello?.node
    }

    /// The process a node's messages go to.
    func boot(of node: NodeID) -> UInt64? { route(to: node).flatMap { links[$0].hello?.boot } }

    /// Who a connection's other end is, if it said so.
    func hello(of connection: PeerConnection) -> Hello? {
        links.first { $0.connection === connection }?.hello
    }

    /// Forgets a connection that is gone; dials again.
    func closed(_ connection: PeerConnection, reason: String) {
        guard let index = links.firstIndex(where: { $0.connection === connection }) else { return }
        let link = links.remove(at: index)
        if let hello = link.hello, !link.isProbe {
            logger.info(
                "connection lost",
                metadata: ["master": "\(connection.name)", "reason": "\(reason)"])
            for dial in dials.indices where dials[dial].node == hello.node {
                dials[dial].isLost = !reaches(hello.node)
                if dials[dial].isLost { dialSoon(dial) }
            }
        } else if !link.isProbe, isNews(reason, of: connection) {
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

    private func isNews(_ complaint: String, of connection: PeerConnection) -> Bool {
        guard let dial = dials.firstIndex(where: { $0.address == connection.dialed }) else {
            return true
        }
        // one that is refused hears of it in words, or finds the connection gone, by turns
        if dials[dial].complaints.count >= 16 { dials[dial].complaints = [] }
        return dials[dial].complaints.insert(complaint).inserted
    }

    // MARK: Dialing

    /// The addresses to be connected with.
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
        // the order given, so that the comparison above finds nothing to do next time
        dials.sort { a, b in
            (addresses.firstIndex(of: a.address) ?? 0) < (addresses.firstIndex(of: b.address) ?? 0)
        }
    }

    /// Dials an address now, if it waits for its next turn.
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

    /// At once, soon, then 50 ms to 1 s, never all masters at the same moment.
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
                post { $0.dialFailed(address, reason: "\(failure)") }
            }
        }
    }

    private func dialFailed(_ address: String, reason: String) {
        guard let index = dials.firstIndex(where: { $0.address == address }) else { return }
        guard case .connecting = dials[index].state else { return }
        logger.debug(
            "cannot connect to master", metadata: ["master": "\(address)", "reason": "\(reason)"])
        dials[index].state = .idle
        dials[index].failures += 1
        if reason == Dialing.refused, dials[index].isLost, let node = dials[index].node,
            !reaches(node)
        {
            dials[index].isLost = false
            actions.gone(node)
        }
        schedule(index)
        actions.unreachable(address, reason)
    }

    /// Closes everything; nothing is dialed any more.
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
    /// Whether leaders are made or kept by it; small, and harmless twice.
    fileprivate var isSignOfLife: Bool {
        switch body {
        case .heartbeat, .heartbeatReply, .preVote, .preVoteReply, .vote, .voteReply: true
        default: false
        }
    }
}
