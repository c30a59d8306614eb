package import Model
package import ReplicaControl

/// Records how restarted members went on without the others, so that those need no operator if
/// they return.
///
/// A comparison alone cannot judge such a *late* replica, because a file that was deleted meanwhile
/// looks like a write that the members lack.
package struct Resumption: Sendable, Hashable {
    /// The maximum number of late replicas, and of data files, that a row remembers.
    package static let limit = 32

    /// The directories of the late replicas, which the row does not list.
    package internal(set) var late: [DirectoryID]
    /// The newest epoch that the remaining members had stored, or 0.
    package var epoch: Epoch
    /// The data files of the intact remaining members, each of which keeps every later tombstone until
    /// it is compacted; see ``dataFile(in:revision:)``.
    package var dataFiles: [UInt64]
    /// The content with which the members went on; `nil` until they have.
    package var digest: ReplicaDigest?
    /// If a single member went on, the end that its data file had; the positional format omits this.
    ///
    /// Every change since has a record beyond it, and is later than all that a late replica has.
    package var end: UInt64?

    /// Whether two members went on, so that a late replica's own changes were never acknowledged.
    ///
    /// Every member has an acknowledged change, and the protocol allows for one rolled-back disk.
    package var hadTwoMembers: Bool { dataFiles.count > 1 }

    /// Whether a late replica may still be merged, which has to see every change since ``end``.
    package var awaitsMerge: Bool { end != nil && dataFiles.count == 1 }

    package init(late: [DirectoryID], epoch: Epoch, dataFiles: [UInt64], end: UInt64? = nil) {
        self.end = end
        self.late = Array(late.prefix(Self.limit))
        self.epoch = epoch
        self.dataFiles = Array(dataFiles.prefix(Self.limit))
    }

    /// Notes that a replica is a member no more, so that its data file will lack some changes.
    mutating func noteDeparture(of member: DirectoryID) {
        if dataFiles.contains(where: { $0 &- member.bits <= UInt64(UInt16.max) }) { end = nil }
    }

    /// Returns a number that names a replica's data file until its next compaction.
    package static func dataFile(in directory: DirectoryID, revision: UInt16) -> UInt64 {
        directory.bits &+ UInt64(revision)
    }
}
