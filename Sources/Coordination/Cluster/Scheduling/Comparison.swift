import Allocation
import Model
import ReplicaControl

/// The cached result of comparing a replica with the members, valid until any of them is reopened.
struct Comparison: Sendable {
    /// Identifies one opening of a replica, and so changes when a disk is swapped or restored.
    private struct Incarnation: Equatable {
        let directory: DirectoryID
        let server: ServerKey
        let openID: OpenID?

        init(_ replica: ObservedReplica) {
            directory = replica.directory
            server = replica.server.key
            openID = replica.status?.openID
        }
    }

    /// The number of files and deletes that no member has.
    let uniqueFiles: UInt64
    private let incarnations: [Incarnation]
    private let size: UInt64
    /// Whether a ``LateReplica`` could be judged, and was not merely compared.
    private let wasJudged: Bool

    init(uniqueFiles: UInt64, of replica: ObservedReplica, in set: ReplicaSet) {
        self.uniqueFiles = uniqueFiles
        incarnations = (set.members + [replica]).map(Incarnation.init)
        size = replica.info.size
        wasJudged = set.canJudgeLateReplicas
    }

    /// Returns whether the result is still valid.
    ///
    /// A result of "no unique files" also requires that the replica's size is unchanged. A replica
    /// can gain files without being reopened, if its server does not support directives or a tool
    /// writes to it.
    func holds(for replica: ObservedReplica, in set: ReplicaSet) -> Bool {
        if set.isLate(replica.directory), set.canJudgeLateReplicas, !wasJudged { return false }
        return incarnations == (set.members + [replica]).map(Incarnation.init)
            && (uniqueFiles > 0 || replica.info.size == size)
    }
}
