public import Raft

/// A simulated master as others meet it: who it is, where it listens, what it knows of them.
public protocol Station: AnyObject {
    /// Its node id.
    var id: NodeID { get }
    /// Its process: another number at every start.
    var boot: UInt64 { get }
    /// Where it listens while it is up.
    var address: String { get }
    /// What finds the others; `nil` while it is down.
    var bootstrap: Bootstrap? { get set }
    /// Where members come and go; `nil` while it is down.
    var joinCoordinator: JoinCoordinator? { get set }
    /// Addresses where nobody was found, and when they are dialed again.
    var redials: [Redial] { get set }
}

extension Station {
    /// Whether its process runs.
    public var isUp: Bool { bootstrap != nil }
}

/// An address that waits for its next attempt.
public struct Redial {
    /// The address.
    public let address: String
    var at: Milliseconds
    var pause: Milliseconds
}

/// A dialed connection; messages arrive in order or not at all.
public final class Link<Node: Station> {
    /// Who dialed, and who was there.
    public let from, to: Node
    /// What was dialed.
    public let address: String
    /// What each side has said last.
    public private(set) var told: (from: Hello?, to: Hello?) = (nil, nil)
    /// What each side has heard last.
    public private(set) var heard: (from: Hello?, to: Hello?) = (nil, nil)
    /// When the last arrives that was said on it so far; what follows does not overtake it.
    public var lastAt: Milliseconds = 0
    var isOpen = true

    init(from: Node, to: Node, address: String) {
        self.from = from
        self.to = to
        self.address = address
    }

    func say(_ hello: Hello, byDialer: Bool) {
        if byDialer { told.from = hello } else { told.to = hello }
    }

    func hear(_ hello: Hello, byDialer: Bool) {
        if byDialer { heard.from = hello } else { heard.to = hello }
    }
}

/// A caller that waits for a response.
public struct Caller {
    let id: UInt64
    let reply: (JoinResponse) -> Void
}
