public import Raft

/// Where simulated masters dial each other, say who they are, and ask to become members.
///
/// A conforming type supplies time, randomness and faults, and does what the masters decide.
public protocol MeetingPlace: AnyObject {
    associatedtype Node: Station

    /// All masters there are, whether up or not.
    var nodes: [Node] { get }
    /// Open connections.
    var links: [Link<Node>] { get set }
    /// Those who wait for an answer of a desk.
    var callers: [Caller] { get set }
    /// Milliseconds since the beginning.
    var elapsed: Milliseconds { get }
    /// Dials that fail, in percent; a quarter as many connections break when something is said.
    var lossPercent: UInt64 { get }
    /// What is said takes up to this.
    var delay: Milliseconds { get }

    /// The time on a node's own clock.
    func time(of node: Node) -> Milliseconds
    /// A number that the seed decides.
    func random(_ range: ClosedRange<UInt64>) -> UInt64
    /// Has something happen later.
    func after(_ delay: Milliseconds, _ run: @escaping () -> Void)
    /// Whether anything gets from one to the other and back.
    func isReachable(_ from: Node, _ to: Node) -> Bool
    /// The addresses that a name or a load balancer stands for at present; none for any other address.
    func backends(of address: String) -> [String]
    /// The hosts that a lookup of an entry of `-peers` gives at present.
    func lookUp(_ entry: String) -> [String]
    /// Does what a node's bootstrap and desk ask for.
    func drain(_ node: Node)
}

extension MeetingPlace {
    /// Both ends are one machine.
    private var connection: ConnectionEnds {
        ConnectionEnds(remoteHost: "127.0.0.1", localHost: "127.0.0.1")
    }

    /// No address is shared.
    public func backends(of address: String) -> [String] { [] }

    /// A name has the hosts of its backends.
    public func lookUp(_ entry: String) -> [String] {
        backends(of: entry).map { String($0.prefix { $0 != ":" }) }
    }

    /// Who listens at an address; any of them if it is shared.
    public func resolve(_ address: String) -> Node? {
        let shared = backends(of: address)
        let running = nodes.filter { $0.isUp && shared.contains($0.address) }
        guard running.isEmpty else { return running[Int(random(0...UInt64(running.count - 1)))] }
        return nodes.first { $0.isUp && $0.address == address }
    }

    /// Looks up the names in a node's `-peers`, and asks who answers behind them.
    private func discover(_ node: Node) {
        let boot = node.boot
        let now = time(of: node)
        for entry in node.bootstrap?.takeDueLookups(now: now) ?? [] {
            let hosts = lookUp(entry)
            after(random(1...200)) { [self] in
                guard node.boot == boot else { return }
                node.bootstrap?.resolved(entry, to: hosts, now: time(of: node))
                drain(node)
            }
        }
        for entry in node.bootstrap?.takeDueSamples(now: now) ?? []
        where !backends(of: entry).isEmpty {
            guard let other = resolve(entry), isReachable(node, other),
                let hello = other.bootstrap?.hello(to: node.id, dialedAs: "")
            else { continue }
            node.bootstrap?.sampled(hello, now: now)
            drain(node)
        }
    }

    // MARK: Connections

    /// Keeps a link to each address a node wants one to.
    public func dial(_ node: Node) {
        discover(node)
        let targets = node.bootstrap?.dialTargets ?? []
        for link in links where link.from === node && !targets.contains(link.address) {
            close(link)
        }
        node.redials.removeAll { !targets.contains($0.address) }
        for address in targets
        where !links.contains(where: {
            $0.from === node && $0.address == address
        }) {
            let entry = node.redials.firstIndex { $0.address == address }
            if let entry, node.redials[entry].at > elapsed { continue }
            guard node.isUp else { return }
            if let other = resolve(address), isReachable(node, other),
                random(1...100) > lossPercent
            {
                links.append(Link(from: node, to: other, address: address))
                node.redials.removeAll { $0.address == address }
                continue
            }
            let limit = node.bootstrap?.redialLimit ?? 1000
            let pause = min(limit, (entry.map { node.redials[$0].pause * 2 } ?? 50))
            node.redials.removeAll { $0.address == address }
            let next = elapsed + random(pause / 2...pause)
            node.redials.append(Redial(address: address, at: next, pause: pause))
            node.bootstrap?.unreachable(address, reason: .refused, now: time(of: node))
            drain(node)
        }
    }

    /// Ends a connection; both sides notice in a moment.
    public func close(_ link: Link<Node>) {
        guard link.isOpen else { return }
        link.isOpen = false
        links.removeAll { $0 === link }
        let from = link.from
        let to = link.to
        let fromBoot = from.boot
        let toBoot = to.boot
        after(random(1...5)) { [self] in
            if from.boot == fromBoot {
                from.bootstrap?.unreachable(
                    link.address, reason: .other("disconnected"), now: time(of: from))
                drain(from)
            }
            if to.boot == toBoot {
                to.bootstrap?.left(from.id, boot: fromBoot, now: time(of: to))
                drain(to)
            }
        }
    }

    /// A node's process has ended.
    public func closeLinks(of node: Node) {
        for link in links where link.from === node || link.to === node { close(link) }
    }

    /// Sends Hellos that are news.
    public func talk(_ node: Node) {
        for link in links where link.isOpen && (link.from === node || link.to === node) {
            let isDialer = link.from === node
            if link.from === link.to, !isDialer { continue }
            let other = isDialer ? link.to : link.from
            let hello = node.bootstrap?.hello(
                to: other.id, dialedAs: isDialer ? link.address : "")
            let last = isDialer ? link.told.from : link.told.to
            guard let hello, hello.isNew(since: last) else { continue }
            link.say(hello, byDialer: isDialer)
            if !isReachable(node, other) || random(1...100) <= lossPercent / 4 {
                close(link)
                return
            }
            deliver(hello, on: link, to: other, isDialed: !isDialer)
        }
    }

    private func deliver(_ hello: Hello, on link: Link<Node>, to node: Node, isDialed: Bool) {
        link.lastAt = max(link.lastAt, elapsed + random(0...delay))
        let boot = node.boot
        after(link.lastAt - elapsed) { [self] in
            guard node.boot == boot, node.isUp, link.isOpen else { return }
            guard let bytes = try? Hello(decoding: hello.encoded) else { return }
            link.hear(hello, byDialer: isDialed)
            node.bootstrap?.heard(
                bytes, address: isDialed ? link.address : nil, connection: connection,
                now: time(of: node))
            drain(node)
        }
    }

    // MARK: Requests

    /// Asks the master at an address to make this node a member.
    public func send(_ request: JoinRequest, to address: String, from node: Node) {
        ask(address, node) { [connection] joinCoordinator, id, now in
            joinCoordinator.join(request, id: id, connection: connection, now: now)
        } reply: { [self] response in
            node.bootstrap?.handleJoinResponse(response, from: address, now: time(of: node))
        }
    }

    /// Tells the master at an address where this node is now.
    public func send(_ request: ReaddressRequest, to address: String, from node: Node) {
        ask(address, node) { [connection] joinCoordinator, id, now in
            joinCoordinator.readdress(request, id: id, connection: connection, now: now)
        } reply: { [self] response in
            node.bootstrap?.handleReaddressResponse(response, from: address, now: time(of: node))
        }
    }

    private func ask(
        _ address: String, _ node: Node,
        _ body: @escaping (inout JoinCoordinator, UInt64, Milliseconds) -> Void,
        reply: @escaping (JoinResponse) -> Void
    ) {
        let boot = node.boot
        after(random(1...10)) { [self] in
            guard let other = resolve(address), isReachable(node, other),
                var joinCoordinator = other.joinCoordinator
            else { return }
            let id = random(1...UInt64.max)
            callers.append(
                Caller(id: id) { [self] response in
                    guard node.boot == boot, node.isUp else { return }
                    reply(response)
                    drain(node)
                })
            body(&joinCoordinator, id, time(of: other))
            other.joinCoordinator = joinCoordinator
            drain(other)
        }
    }

    /// The desk of a node has decided about a request.
    public func respond(_ id: UInt64, _ response: JoinResponse) {
        callers.removeAll { caller in
            guard caller.id == id else { return false }
            after(random(1...5)) { caller.reply(response) }
            return true
        }
    }

    /// The desk of a node wants to know who answers at an address.
    public func probe(_ address: String, for node: Node) {
        let boot = node.boot
        after(random(1...10)) { [self] in
            guard node.boot == boot else { return }
            let other = resolve(address).flatMap { isReachable(node, $0) ? $0 : nil }
            let hello = other?.bootstrap?.hello(to: node.id, dialedAs: "")
            node.joinCoordinator?.probed(
                address, hello.map { .responded($0) } ?? .failed(reason: "refused"),
                now: time(of: node))
            drain(node)
        }
    }
}
