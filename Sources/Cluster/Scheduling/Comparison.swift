internal import Allocation
internal import Model
internal import ReplicaControl

/// The result of comparing one replica with the members, which holds while the same replicas stay open.
struct Comparison: Sendable {
    /// One life of a replica: a disk that is swapped or restored begins another.
    private struct Life: Equatable {
        let directory: PlaceID
        let server: ServerKey
        let openID: OpenID?

        init(_ replica: ObservedReplica) {
            (directory, server, openID) = (
                replica.directory, replica.server.key, replica.status?.openID
            )
        }
    }

    /// Files and deletes that no member has.
    let uniqueFiles: UInt64
    private let lives: [Life]
    private let size: UInt64

    init(uniqueFiles: UInt64, of replica: ObservedReplica, in set: ReplicaSet) {
        self.uniqueFiles = uniqueFiles
        lives = (set.members + [replica]).map(Life.init)
        size = replica.info.size
    }

    /// A replica that takes no directives, or that a tool writes to, may have got files since.
    func holds(for replica: ObservedReplica, in set: ReplicaSet) -> Bool {
        lives == (set.members + [replica]).map(Life.init)
            && (uniqueFiles > 0 || replica.info.size == size)
    }
}
