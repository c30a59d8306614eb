internal import ClusterClient
internal import Model
internal import Wire
internal import WireMessages

/// Decides whether a cluster with another topology id has the volumes that a directory has backups of.
///
/// The id changes when empty masters take over, and at the migration from SeaweedFS.
struct ClusterIdentity {
    private enum Evidence { case continues, differs, unknown }

    let source: any BackupSource
    let directory: BackupDirectory
    /// Servers of the earlier backups that do not answer; each attempt may cost a timeout.
    var silent: Set<PeerAddress> = []

    /// Why the cluster cannot be taken for the same; `nil` if some volume proves it and none contradicts.
    mutating func doubt() async throws -> String? {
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
        // A cluster that was restored for a drill has the same bytes as the original, which still runs.
        if let earlier = end.address,
            !members.nodes.contains(where: { $0.http == end.node }),
            !silent.contains(earlier)
        {
            do {
                _ = try await source.status(of: backup.volume, on: earlier)
                return .differs
            } catch let error as PeerError where error.kind == .unreachable {
                silent.insert(earlier)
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
            if try await replica.continues(end) { return .continues }
            // SeaweedFS sends no anchor, and reports no gaps either.
            let hasGrownUnseen =
                !status.hasGapBytes && node.http == end.node && status.datFileSize > end.length
            let wasVacuumed = status.compactionRevision > end.revision
            evidence.append(wasVacuumed || hasGrownUnseen ? .unknown : .differs)
        }
        return evidence.isEmpty || evidence.contains(.unknown) ? .unknown : .differs
    }
}
