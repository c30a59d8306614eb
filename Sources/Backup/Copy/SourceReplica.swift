internal import ClusterClient
internal import FoundationEssentials
internal import Model
internal import WireMessages

/// A member of a volume from which a backup can be taken.
struct SourceReplica: Sendable {
    let node: PeerAddress
    /// See ``SourcePosition/epoch``.
    let epoch: UInt64?
    let status: VolumeTransfer.FileStatus
    let cluster: any BackupSource

    /// Where its data file ends, given the bytes before that.
    func position(length: UInt64, anchor: [UInt8]) -> SourcePosition {
        SourcePosition(
            node: node.http, grpcPort: node.grpcPort, epoch: epoch,
            revision: status.compactionRevision, length: length,
            anchor: Data(anchor))
    }

    /// Where its data file ends now.
    func end() async throws -> SourcePosition {
        position(
            length: status.datFileSize, anchor: try await anchor(at: status.datFileSize) ?? [])
    }

    /// Whether its data file is the one that ended at a position, or a copy of it, and what follows can be fetched.
    func continues(_ position: SourcePosition) async throws -> Bool {
        let isUnchanged = node.http == position.node && status.datFileSize == position.length
        // records of older formats have no append time, which makes the anchor unique
        guard status.compactionRevision == position.revision, status.datFileSize >= position.length,
            isUnchanged || status.version == 3
        else { return false }
        return try await anchor(at: position.length)?.elementsEqual(position.anchor) ?? isUnchanged
    }

    /// What shows that its data file has gone back in time since it ended at a position; `nil` if nothing does.
    func rollback(since position: SourcePosition) async throws -> String? {
        guard node.http == position.node, status.gapBytes == 0 else { return nil }
        if status.compactionRevision == position.revision, status.datFileSize < position.length {
            return "has \(status.datFileSize) bytes and had \(position.length)"
        }
        // a replica that was moved away and back has the same files in other bytes
        guard epoch == position.epoch, status.compactionRevision <= position.revision else {
            return nil
        }
        if status.compactionRevision < position.revision { return "is from before its last vacuum" }
        guard let anchor = try await anchor(at: position.length),
            !anchor.elementsEqual(position.anchor)
        else { return nil }
        return "no longer has the last record that was backed up"
    }

    /// The bytes before an offset; `nil` without a record, and from SeaweedFS, which sends only whole files.
    private func anchor(at end: UInt64) async throws -> [UInt8]? {
        let count = SourcePosition.anchorBytes
        guard end > count else { return nil }
        return try await cluster.bytes(end - UInt64(count)..<end, of: status, on: node)
    }
}
