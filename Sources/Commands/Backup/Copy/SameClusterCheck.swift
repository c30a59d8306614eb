import ClusterClient
import Model
import ReplicaControl
import WireMessages

/// Checks whether a cluster whose id has changed is the cluster that was backed up before.
///
/// The id changes when masters with empty state take over, and on migration from SeaweedFS. The
/// check therefore tests whether each volume *continues* its latest backup: whether its data file
/// still has the last backed-up bytes at the same offset.
struct SameClusterCheck {
    private enum Evidence { case continues, differs, unknown }

    let source: any BackupSource
    let directory: BackupDirectory
    /// The servers that did not respond, which are skipped to avoid another timeout.
    var unreachable: Set<PeerAddress> = []

    /// Returns why the cluster cannot be accepted as the same one.
    ///
    /// Returns `nil` if at least one volume continues its backup and no volume contradicts it.
    mutating func mismatchReason() async throws -> String? {
        var isProven = false
        for id in try directory.volumes() {
            guard let backup = try directory.history(of: id).newest() else { continue }
            switch try await evidence(of: backup) {
            case .continues: isProven = true
            case .differs: return "its volume \(id) does not continue the one that was backed up"
            case .unknown: break
            }
        }
        return isProven ? nil : "none of its volumes is known to continue one that was backed up"
    }

    private mutating func evidence(of backup: VolumeBackup) async throws -> Evidence {
        // Empty volumes look alike in every cluster.
        guard let end = backup.content?.source, end.length > SourcePosition.anchorBytes,
            let members = try await source.members(of: backup.volume), !members.isDeleted
        else { return .unknown }
        guard members.info.collection.isExactly(backup.collection) else { return .differs }
        // A test cluster restored from this backup has the same bytes. So if the previous source
        // server still has the volume but is not a member here, this is a different cluster.
        if let earlier = end.address,
            !members.nodes.contains(where: { $0.http == end.node }),
            !unreachable.contains(earlier)
        {
            do {
                _ = try await source.status(of: backup.volume, on: earlier)
                return .differs
            } catch let error as PeerError where error.kind == .unreachable {
                unreachable.insert(earlier)
            } catch is PeerError {
                // The volume has moved away from that server.
            }
        }
        var evidence: [Evidence] = []
        for node in members.nodes {
            guard let status = try? await source.status(of: backup.volume, on: node) else {
                continue
            }
            let replica = SourceReplica(node: node, epoch: nil, status: status, cluster: source)
            if try await replica.hasAnchor(of: end) { return .continues }
            // Only SeaweedFS omits `gapBytes`. It cannot send a byte range, so once its data file
            // has grown, the last backed-up record can no longer be fetched for comparison.
            let hasGrownUnseen =
                !status.hasGapBytes && node.http == end.node && status.datFileSize > end.length
            let wasVacuumed = status.compactionRevision > end.revision
            evidence.append(wasVacuumed || hasGrownUnseen ? .unknown : .differs)
        }
        return evidence.isEmpty || evidence.contains(.unknown) ? .unknown : .differs
    }
}
