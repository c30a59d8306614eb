import Access
import Model
import Raft
import Sockets
import Synchronization

/// Decides who may open a Raft connection, and thereby send any Raft frame.
///
/// It exists before the master does, because the Raft node is opened first.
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

    /// Starts admitting the members of this master's cluster.
    func follow(_ core: MasterCore) { self.core.withLock { $0.core = core } }

    /// Whether a host may connect; other masters of this machine always may.
    ///
    /// A certificate does not admit here, since clients have one too; the TLS layer demands it in addition.
    func admits(_ address: String) -> Bool {
        let policy = access.policy
        return policy.grants(.peer, to: Caller(address)) {
            IPAddress(address)?.isLoopback == true || policy.isOwn(address)
                || named.contains(address)
                || core.withLock { $0.core }?.masters.isMemberHost(address) == true
        }
    }
}
