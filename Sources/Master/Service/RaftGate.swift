import Access
import Model
import Raft
import Sockets
import Locks

/// Decides which hosts may open a Raft connection, and thereby send any Raft message.
///
/// The Raft node needs the gate before ``MasterCore`` exists, so the core is attached later, with
/// ``follow(_:)``.
final class RaftGate: Sendable {
    private let access: AccessControl
    private let named: Set<String>
    private let core = Mutex(Weak())

    private struct Weak {
        weak var core: MasterCore?
    }

    init(_ configuration: MasterConfiguration) {
        access = configuration.access
        named = Set(configuration.peers.addresses.compactMap { PeerAddress($0)?.host })
    }

    /// Attaches the master, so that the hosts of its Raft members are admitted from now on.
    func follow(_ core: MasterCore) { self.core.withLock { $0.core = core } }

    /// Returns whether a host may connect; connections from this machine are always allowed.
    ///
    /// A certificate, which the TLS layer checks, is not sufficient, since clients have one too.
    func admits(_ address: String) -> Bool {
        let policy = access.policy
        return policy.grants(.peer, to: Caller(address)) {
            IPAddress(address)?.isLoopback == true || policy.isOwn(address)
                || named.contains(address)
                || core.withLock { $0.core }?.masters.isMemberHost(address) == true
        }
    }
}
