import Allocation
import Model
import ReplicaControl

/// The cached result of comparing a replica with the members of its volume.
///
/// The leader deletes a replica only if it has nothing that the members lack. A comparison reads
/// whole indexes, so its result is kept until the replica or a member is reopened.
struct Comparison: Sendable {
    /// Identifies one opening of a replica.
    ///
    /// A disk that is swapped or restored is opened anew.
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

    /// The number of files and deletes that the replica has, and no member has.
    let uniqueFiles: UInt64
    /// The members and the replica at the time of the comparison.
    private let incarnations: [Incarnation]
    /// The size of the replica at that time.
    private let size: UInt64
    /// Whether the members were known to be complete then, which judging a ``LateReplica`` needs.
    private let wasJudged: Bool

    init(uniqueFiles: UInt64, of replica: ObservedReplica, in set: ReplicaSet) {
        self.uniqueFiles = uniqueFiles
        incarnations = (set.members + [replica]).map(Incarnation.init)
        size = replica.info.size
        wasJudged = set.canJudgeLateReplicas
    }

    /// Returns whether the result is still valid.
    func holds(for replica: ObservedReplica, in set: ReplicaSet) -> Bool {
        // A late replica that could only be compared is examined again once it can be judged.
        if set.isLate(replica.directory), set.canJudgeLateReplicas, !wasJudged { return false }
        guard incarnations == (set.members + [replica]).map(Incarnation.init) else { return false }
        // A replica can gain files without being reopened, if it is on SeaweedFS or a tool writes
        // to it. The result "no unique files" therefore holds only while its size is the same.
        return uniqueFiles > 0 || replica.info.size == size
    }
}
