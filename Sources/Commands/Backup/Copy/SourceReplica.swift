import ClusterClient
import FoundationEssentials
import Model
import Needles
import VolumeCopy
import WireMessages

/// An in-sync replica from which a volume can be backed up.
///
/// Each backup stores an *anchor*: the last bytes that it copied from the data file. The next
/// backup looks for the anchor at the same offset, to check that it is reading the same data file.
struct SourceReplica: Sendable {
    let node: PeerAddress
    /// The volume's epoch in the catalog, if known.
    let epoch: UInt64?
    let status: VolumeTransfer.FileStatus
    let cluster: any BackupSource

    private var fileID: String? {
        status.datFileID == 0 ? nil : String(status.datFileID, radix: 16)
    }

    /// The id of the objects of a tiered replica, which all its replicas share.
    var objects: String? { status.objectsID == 0 ? nil : Encoding.name(of: status.objectsID) }

    func position(length: UInt64, anchor: [UInt8]) -> SourcePosition {
        SourcePosition(
            node: node.http, grpcPort: node.grpcPort, epoch: epoch, fileID: fileID,
            revision: status.compactionRevision, length: length,
            anchor: Data(anchor), objects: objects)
    }

    /// Returns the current end of the data file.
    func end() async throws -> SourcePosition {
        position(
            length: status.datFileSize, anchor: try await anchor(at: status.datFileSize) ?? [])
    }

    /// Returns whether a copy that ended at `position` can be continued from this replica.
    func continues(_ position: SourcePosition) async throws -> Bool {
        // Replicas share append times after a copy or an encode, and a vacuum sorts records by key.
        // Two replicas can therefore reach one revision with the same anchor and different files.
        guard isSource(of: position) || position.revision == 0 else { return false }
        return try await hasAnchor(of: position)
    }

    /// Returns whether `position` was taken from this replica, and not from one that it replaced.
    private func isSource(of position: SourcePosition) -> Bool {
        guard node.http == position.node else { return false }
        // The epoch changes with every replacement too, but often needlessly, as after a restart.
        guard let fileID, let earlier = position.fileID else { return epoch == position.epoch }
        return fileID == earlier
    }

    /// Returns whether the data file has the revision and the anchor of `position`.
    func hasAnchor(of position: SourcePosition) async throws -> Bool {
        let isUnchanged = node.http == position.node && status.datFileSize == position.length
        // Only records of format version 3 end with their append time. In older formats, two
        // different data files could have the same anchor.
        guard status.compactionRevision == position.revision, status.datFileSize >= position.length,
            isUnchanged || status.version == 3
        else { return false }
        guard let anchor = try await anchor(at: position.length) else { return isUnchanged }
        // The backup of a volume stays complete if shards are lost after they were copied.
        if isLost(anchor) { return fileID != nil && fileID == position.fileID }
        return anchor.elementsEqual(position.anchor)
    }

    /// Returns whether an anchor was read from a page that lacked shards, and so proves nothing.
    private func isLost(_ anchor: [UInt8]) -> Bool {
        status.isThin && DataSnapshot.hasFiller(anchor)
    }

    /// Describes the evidence that the data file was rolled back since `position`, if there is any.
    func rollback(since position: SourcePosition) async throws -> String? {
        guard node.http == position.node, status.gapBytes == 0 else { return nil }
        if status.compactionRevision == position.revision, status.datFileSize < position.length {
            return "has \(status.datFileSize) bytes and had \(position.length)"
        }
        // In another epoch, the replica may have been moved away and back. It would then have the
        // same files at different offsets.
        guard epoch == position.epoch, status.compactionRevision <= position.revision else {
            return nil
        }
        if status.compactionRevision < position.revision { return "is from before its last vacuum" }
        guard let anchor = try await anchor(at: position.length),
            !anchor.elementsEqual(position.anchor), !isLost(anchor), !isLost(Array(position.anchor))
        else { return nil }
        return "no longer has the last record that was backed up"
    }

    /// Reads the anchor that ends at offset `end` of the data file.
    ///
    /// Returns `nil` if the volume was empty at that offset. Also returns `nil` if the server runs
    /// SeaweedFS, which can send a data file only from its beginning.
    private func anchor(at end: UInt64) async throws -> [UInt8]? {
        let count = SourcePosition.anchorBytes
        guard end > count else { return nil }
        return try await cluster.bytes(end - UInt64(count)..<end, of: status, on: node)
    }
}
