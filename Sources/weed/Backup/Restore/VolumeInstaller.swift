internal import ClusterClient
internal import Model
internal import Needles
internal import RPC
internal import ReplicaControl
internal import Wire
internal import WireMessages

/// Puts a volume of a backup on one server, and has the leader adopt and replicate it.
struct VolumeInstaller {
    private typealias Pb = VolumeServerPb_VolumeServer

    let cluster: AdminSession
    let volume: VerifiedVolume
    let replication: ReplicaPlacement
    let diskType: String

    private var id: VolumeID { volume.backup.volume }

    /// The data file without the damage that was corrected, which a server would take for lost files.
    static func content(of volume: VerifiedVolume) -> [Range<UInt64>] {
        var (ranges, start) = ([Range<UInt64>](), UInt64(0))
        for gap in volume.hasHarmlessGaps ? volume.image.gaps : [] {
            ranges.append(start..<gap.lowerBound)
            start = gap.upperBound
        }
        return ranges + [start..<volume.image.length]
    }

    /// Makes these ranges of the data file a volume of the cluster.
    func install(_ ranges: [Range<UInt64>]) async throws {
        let node = try await chooseServer()
        let image = volume.image
        let length = UInt64(ranges.map(\.count).reduce(0, +))
        let bar = ProgressBar("restoring volume \(id)", total: length)
        defer { bar.finish() }
        try await send(".dat", length: length, to: node) { write in
            try await image.send(ranges) { bytes in
                try await write(bytes)
                bar.advance(UInt64(bytes.count))
            }
        }
        let info = Array(#"{"version":\#(image.version),"replication":"\#(replication)"}"#.utf8)
        try await send(".vif", length: UInt64(info.count), to: node) { try await $0(info) }
        bar.note("indexing")
        _ = try await cluster.ask(node, Pb.volumeMount, .with { $0.volumeID = id }, within: nil)
        let found = try await awaitReplica(on: node)
        bar.note("replicating")
        try await VolumeInstaller.replicate(found, from: node, as: replication, cluster)
    }

    /// Makes the replica on `node` a member, and waits until the leader has made the others.
    static func replicate(
        _ row: CatalogVolume, from node: PeerAddress?, as replication: ReplicaPlacement,
        _ cluster: AdminSession
    ) async throws {
        var row = row
        var attempts = 8
        // else the leader would wait for the other replicas to come back
        while row.members.isEmpty || row.stage == .adopting && row.members.count < row.wanted {
            do throws(CommandFailure) {
                try await cluster.accept(row.volume, on: node)
                break
            } catch {
                // the leader may have changed the row at the same moment, as it does when it adopts
                attempts -= 1
                guard attempts > 0 else { throw error }
            }
            try await Task.sleep(for: ClusterClient.pause)
            row = try await cluster.client.requireVolume(row.volume)
        }
        _ = try await VolumeAdmin.Replication.submit(
            replication, of: row.volume, isConfirmed: false, cluster)
        // a long copy may seem to stand still while it is verified
        while let now = try await cluster.client.catalogVolume(row.volume), now.absence != nil,
            now.job != nil
        {
            try await Task.sleep(for: ClusterClient.pause)
        }
    }

    /// A server from which the leader can place the other replicas.
    private func chooseServer() async throws -> PeerAddress {
        struct Placement: Decodable { var nodes: [String] }
        do throws(CommandFailure) {
            let nodes = try await cluster.client.ask(
                Placement.self, "GET", "/vol/placement",
                [("replication", "\(replication)"), ("disk", diskType)], isFollowing: true
            ).nodes
            guard let node = nodes.first.flatMap({ PeerAddress($0) }) else {
                throw CommandFailure("the leader named no server")
            }
            return node
        } catch {
            throw CommandFailure(
                "no place for replication \(replication): \(error); add servers, or pass -replication or -disk"
            )
        }
    }

    private func send(
        _ ending: String, length: UInt64, to node: PeerAddress,
        _ content: @escaping @Sendable (([UInt8]) async throws -> Void) async throws -> Void
    ) async throws {
        let backup = volume.backup
        let info = VolumeServerPb_ReceiveFileInfo.with {
            ($0.volumeID, $0.collection) = (backup.volume, backup.collection)
            ($0.ext, $0.fileSize, $0.diskType) = (ending, length, DiskTypeName.inner(diskType))
        }
        let answer = try await cluster.channels.stream(node, timeout: VolumeImage.transferTimeout) {
            try await $0.clientStreaming(Pb.receiveFile) { requests in
                try await requests.write(.with { $0.info = info })
                try await content { bytes in
                    try await requests.write(.with { $0.fileContent = bytes })
                }
            }
        }
        guard answer.error.isEmpty else { throw CommandFailure("\(node.http): \(answer.error)") }
        guard answer.bytesWritten == length else {
            throw CommandFailure("\(node.http) wrote \(answer.bytesWritten) of \(length) bytes")
        }
    }

    /// The volume once the leader has heard of the new replica.
    private func awaitReplica(on node: PeerAddress) async throws -> CatalogVolume {
        var deadline = ContinuousClock.now + AdminSession.timeout
        while ContinuousClock.now < deadline {
            let found = try await cluster.client.catalogVolume(id)
            let replicas = found?.replicas.filter { $0.node == node.http } ?? []
            if let found, replicas.contains(where: \.isOpen) { return found }
            if replicas.contains(where: { $0.state == .opening }) {
                deadline = .now + AdminSession.timeout
            }
            try await Task.sleep(for: .milliseconds(20))
        }
        throw CommandFailure(
            "\(node.http) has not reported it to the leader; see that server's log")
    }
}
