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
    /// The remaining members' data files, each of which keeps every later tombstone until it is
    /// compacted; see ``dataFile(in:revision:)``.
    package var dataFiles: [UInt64]
    /// The content with which the members went on; `nil` until they have.
    package var digest: ReplicaDigest?

    package init(late: [DirectoryID], epoch: Epoch, dataFiles: [UInt64]) {
        self.late = Array(late.prefix(Self.limit))
        self.epoch = epoch
        self.dataFiles = Array(dataFiles.prefix(Self.limit))
    }

    /// Returns a number that names a replica's data file until its next compaction.
    package static func dataFile(in directory: DirectoryID, revision: UInt16) -> UInt64 {
        directory.bits &+ UInt64(revision)
    }
}
