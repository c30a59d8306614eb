import Model
import Platform
import Raft
import Sockets
import Synchronization

/// Who may use what changes a master, by address.
struct Admission: Sendable {
    private let whiteList: WhiteList
    private let isInsecure: Bool
    private let own: String

    /// What a master was told.
    init(_ configuration: MasterConfiguration) {
        whiteList = configuration.admitted
        isInsecure = configuration.isInsecure
        own = configuration.advertisedHost
    }

    /// Whether there is a white list; then it alone decides.
    var isListed: Bool { !whiteList.isEmpty }

    /// Whether a client is let in.
    ///
    /// Without a white list only this machine is, unless everybody was let in on purpose.
    func admits(_ address: String, isFromLoopback: Bool) -> Bool {
        if let verdict = whiteList.verdict(on: address) { return verdict }
        return isInsecure || isFromLoopback || address == own || OwnAddresses.contains(address)
    }

    /// Whether a client is let in.
    func admits(_ address: String) -> Bool {
        admits(address, isFromLoopback: IPAddress(address)?.isLoopback == true)
    }

    /// Why a client at an address is not let in.
    static func refusal(_ address: String) -> String {
        "access denied for \(address): add this client to the master's -whiteList, start the "
            + "master with -insecure, or connect from the master's own machine"
    }
}

/// Which hosts speak to this master as masters: those that may change it, those it was told of, and the
/// members.
final class KnownPeers: Sendable {
    private let admission: Admission
    private let named: Set<String>
    private let core = Mutex(Weak())

    private struct Weak {
        weak var core: MasterCore?
    }

    /// What a master was told.
    init(_ configuration: MasterConfiguration) {
        admission = Admission(configuration)
        named = Set(configuration.peers.addresses.compactMap { PeerAddress($0)?.host })
    }

    /// Knows the members of this master's cluster from here on.
    func follow(_ core: MasterCore) { self.core.withLock { $0.core = core } }

    /// Whether a host may speak; other masters of this machine always may.
    func admits(_ address: String) -> Bool {
        admission.admits(address) || IPAddress(address)?.isLoopback == true
            || OwnAddresses.contains(address) || named.contains(address)
            || core.withLock { $0.core }?.isMemberHost(address) == true
    }
}
