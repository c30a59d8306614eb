internal import Cluster
internal import ClusterClient
internal import FoundationEssentials
internal import Model
internal import RPC
internal import Volume
internal import Wire
internal import WireMessages

/// A member of a volume from which a backup can be taken.
struct SourceReplica: Sendable {
    let node: PeerAddress
    /// See ``SourcePosition/epoch``.
    let epoch: UInt64?
    let status: VolumeTransfer.FileStatus
    let channels: PeerChannels

    /// Where its data file ends, given the bytes before that.
    func position(length: UInt64, anchor: [UInt8]) -> SourcePosition {
        SourcePosition(
            node: node.http, epoch: epoch, revision: status.compactionRevision, length: length,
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
        var request = VolumeServerPb_CopyFileRequest(".dat", of: status)
        (request.startOffset, request.stopOffset) = (end - UInt64(count), end)
        return try await channels.call(node, timeout: AdminSession.timeout) { [request] client in
            try await client.serverStreaming(VolumeServerPb_VolumeServer.copyFile, request) {
                pieces -> [UInt8]? in
                for try await piece in pieces where !piece.fileContent.isEmpty {
                    return piece.startOffset == request.startOffset ? piece.fileContent : nil
                }
                return nil
            }
        }
    }
}

/// A volume as the leader knows it now.
struct VolumeMembers: Sendable {
    var info: VolumeInfo
    /// The servers whose replicas have every acknowledged change.
    var nodes: [PeerAddress]
    var epoch: UInt64?
    /// Whether they are known to have different files.
    var differ = false
    var isDeleted = false
}

extension AdminSession {
    /// The members of a volume; `nil` if the leader does not know it.
    func members(of id: VolumeID, hasCatalog: Bool) async throws -> VolumeMembers? {
        guard hasCatalog else {
            return try await volumes([id]).first.map {
                let largestFirst = $0.copies.sorted { $0.info.files > $1.info.files }
                return VolumeMembers(info: $0.info, nodes: largestFirst.map(\.node))
            }
        }
        guard let volume = try await client.catalogVolume(id) else { return nil }
        // a member that has just restarted may have an older disk, until it is reconciled
        let witnesses = volume.members.filter { $0.witness == true }
        return VolumeMembers(
            info: volume.info,
            nodes: (witnesses.isEmpty ? volume.members : witnesses).compactMap(\.address),
            epoch: volume.epoch, differ: volume.has(.diverged), isDeleted: volume.isDeleted)
    }

    /// The cluster's topology id; empty if its leader tells none.
    func topologyID() async throws -> String {
        // SeaweedFS has it only in the second
        for path in ["/cluster/status", "/dir/status"] {
            let answer = try await client.send("GET", path, [], isFollowing: true).answer
            if let id = answer.decoded(MasterStatus.self)?.topologyID { return id }
        }
        return ""
    }

    /// Waits until a new leader has heard from its volume servers, or has given up on them.
    func awaitWarmUp() async throws {
        struct Page: Decodable { var isWarmingUp: Bool }
        let deadline = ContinuousClock.now + AdminSession.timeout
        while ContinuousClock.now < deadline,
            try await client.ask(
                Page.self, "GET", "/vol/replicas", [("limit", "1")], isFollowing: true
            ).isWarmingUp
        {
            try await Task.sleep(for: ClusterClient.pause)
        }
    }
}
