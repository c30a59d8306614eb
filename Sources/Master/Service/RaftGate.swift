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

    /// Returns whether a host may connect; connections from this machine are always allowed.
    ///
    /// A certificate is not sufficient, since clients have one too. The TLS layer checks it
    /// separately.
    func admits(_ address: String) -> Bool {
        let policy = access.policy
        return policy.grants(.peer, to: Caller(address)) {
            IPAddress(address)?.isLoopback == true || policy.isOwn(address)
                || named.contains(address)
                || core.withLock { $0.core }?.masters.isMemberHost(address) == true
        }
    }
}
