import ClusterClient
import CommandSupport
import Log
import Model
import Platform
import Raft
import RaftLog

/// Keeps a master without its state from founding a second cluster beside its own data.
///
/// The disk with the state is usually just not mounted. A new cluster would assign the old volume
/// ids and file keys again, and claim data directories that could then not return.
struct FoundingGuard: Sendable {
    /// The directories in which a volume server of this machine may have recorded its cluster.
    let dataDirectories: [String]
    /// The prefix of the master's flags.
    let prefix: String
    /// Whether the operator has allowed a new cluster.
    let isAllowed: Bool

    /// Returns why the master in `directory` may join a cluster but not found one, or `nil`.
    ///
    /// - Throws: If the master has no state and knows no other, and so could only found one.
    ///   Nothing has been written then.
    func refusal(for directory: String, knowsMasters: Bool, logger: Logger) throws(CommandFailure)
        -> String?
    {
        guard !StateDirectory.hasCluster(directory) else {
            if isAllowed {
                logger.warning(
                    "-\(prefix)newCluster is not needed, because the master has its state: remove the flag, or "
                        + "an unmounted disk will start another cluster")
            }
            return nil
        }
        guard !isAllowed, let (data, cluster) = firstMember(of: dataDirectories) else { return nil }
        let refusal =
            "\(data) belongs to cluster \(cluster), but \(directory) has no state of its master, so "
            + "no new cluster is created: mount the disk with that state, and list its directory. If "
            + "other masters are running, name them in -\(prefix)peers. If "
            + "the state of all masters is lost, start once with -\(prefix)newCluster"
        guard knowsMasters || RaftLog.hasState(in: directory) else { throw .state(refusal) }
        return refusal
    }

    /// The cluster of this machine's volumes; a server without volumes may move to any cluster.
    var clusterOfVolumes: String? {
        firstMember(of: dataDirectories.filter(StoreFiles.holdsVolumes))?.1
    }

    /// Returns the masters that this machine's volume server has recorded, if they can be rejoined.
    func rememberedCluster(hasPeers: Bool) -> RememberedCluster? {
        guard !isAllowed, let id = clusterOfVolumes ?? firstMember(of: dataDirectories)?.1 else {
            return nil
        }
        let memories = dataDirectories.compactMap(memory).filter { $0.topologyID == id }
        let cluster = RememberedCluster(
            id: id, recoveryNumber: memories.map(\.epoch).max() ?? 0,
            addresses: memories.flatMap(\.masters).compactMap { PeerAddress($0)?.http })
        // Without peers, a cluster's only master was this one, even if its address has changed.
        return hasPeers || cluster.addresses.count > 1 ? cluster : nil
    }

    private func memory(in directory: String) -> ClusterMemory? {
        // The volume server reports a file that cannot be read.
        try? ClusterFile.read("\(directory)/\(ClusterFile.name)")
    }

    /// Returns the first directory that belongs to a cluster, and the id of that cluster.
    private func firstMember(of directories: [String]) -> (String, String)? {
        for directory in directories {
            if let id = memory(in: directory)?.topologyID, !id.isEmpty {
                return (directory, String(id.prefix(64)))
            }
        }
        return nil
    }
}
