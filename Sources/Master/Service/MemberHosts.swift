import Raft
import Sockets
import Synchronization

extension MasterCore {
    /// Whether another member of the cluster speaks: it passes on what its clients asked, after it has
    /// looked whether they may.
    ///
    /// `mark` is what the request is marked with, a node id; `address` is where it comes from. Both have
    /// to be a member's.
    func isMember(_ mark: String, at address: String) -> Bool {
        guard let id = Hexadecimal.parse(mark) else { return false }
        let isOther = masters.withLock { view in
            view.standing.membership[id] != nil && id != view.standing.node
        }
        return isOther && isMemberHost(address)
    }

    /// Whether a numeric address is that of a member or of a master in `-peers`.
    ///
    /// When it is not, their names are looked up again: one may have no address yet, or another by now.
    func isMemberHost(_ address: String) -> Bool {
        hostTable.isKnown(address, in: masters.withLock { $0.hosts })
    }
}
