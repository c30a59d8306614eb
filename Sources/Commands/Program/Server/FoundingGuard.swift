import ClusterClient
import CommandSupport
import Log
import Model
import Platform
import RaftLog

/// Keeps a master without its state from founding a second cluster beside its own data.
///
/// The disk with the state is usually just not mounted. A new cluster would assign the old volume
/// ids and file keys again, and claim data directories that could then not return.
struct FoundingGuard: Sendable {
    /// The directories in which a volume server of this machine may have recorded its cluster.
    let dataDirectories: [String]
    /// The name of the flag that allows a new cluster.
    let flag: String
    let isAllowed: Bool

    /// Returns why the master in `directory` may join a cluster but not found one, or `nil`.
    ///
    /// - Throws: If the master has no state and no peers, and so could only found one. Nothing has
    ///   been written then.
    func refusal(for directory: String, hasPeers: Bool, logger: Logger) throws(CommandFailure)
        -> String?
    {
        guard !StateDirectory.hasCluster(directory) else {
            if isAllowed {
                logger.warning(
                    "-\(flag) is not needed, because the master has its state: remove the flag, or "
                        + "an unmounted disk will start another cluster")
            }
            return nil
        }
        guard !isAllowed, let (data, cluster) = firstMember(of: dataDirectories) else { return nil }
        let refusal =
            "\(data) belongs to cluster \(cluster), but \(directory) has no state of its master, so "
            + "no new cluster is created: mount the disk with that state, and list its directory. If "
            + "the state of all masters is lost, start once with -\(flag)"
        guard hasPeers || RaftLog.hasState(in: directory) else { throw .state(refusal) }
        return refusal
    }

    /// The cluster of this machine's volumes; a server without volumes may move to any cluster.
    var clusterOfVolumes: String? {
        firstMember(of: dataDirectories.filter(StoreFiles.holdsVolumes))?.1
    }

    /// Returns the first directory that belongs to a cluster, and the id of that cluster.
    private func firstMember(of directories: [String]) -> (String, String)? {
        for directory in directories {
            // The volume server reports a file that cannot be read.
            let memory = try? ClusterFile.read("\(directory)/\(ClusterFile.name)")
            if let id = memory?.topologyID, !id.isEmpty {
                return (directory, String(id.prefix(64)))
            }
        }
        return nil
    }
}
