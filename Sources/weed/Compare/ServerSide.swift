internal import Model
internal import RPC
internal import Wire
internal import WireMessages

/// A volume server of either kind, asked over HTTP and gRPC.
struct ServerSide: ComparedSide {
    let address: PeerAddress
    let channels: PeerChannels

    /// How long a server may take to read a file.
    private static let timeout = Duration.seconds(60)
    /// Bytes of the longest list of volumes.
    private static let statusLimit = 256 << 20
    /// Bytes of a record beside its size field.
    private static let recordBytes: UInt64 = 32

    var name: String { address.http }

    func volumes() throws(CommandFailure) -> [VolumeName: UInt64] {
        let masters = MasterList(masters: [address])
        let answer = try ClusterClient.with(
            masters: masters, answerLimit: ServerSide.statusLimit
        ) { client async throws(CommandFailure) in
            do throws(ClusterError) {
                return try await client.ask("volumes", ClusterRequest(address.http, "/status"))
            } catch {
                throw CommandFailure("\(error)")
            }
        }
        guard let status = answer.decoded(Status.self) else {
            throw CommandFailure(
                "\(name) is not a volume server: it returned status \(answer.status)")
        }
        guard (status.OpeningVolumes ?? []).isEmpty else {
            throw CommandFailure("\(name) is still opening its volumes: try again in a moment")
        }
        let volumes = (status.Volumes ?? []).map { volume in
            (VolumeName(collection: volume.Collection ?? "", id: volume.Id), volume.Size ?? 0)
        }
        return Dictionary(volumes) { first, _ in first }
    }

    // names as the original writes them
    private struct Status: Decodable {
        var Volumes: [Volume]?
        var OpeningVolumes: [Opening]?

        struct Volume: Decodable {
            var Id: VolumeID
            var Collection: String?
            var Size: UInt64?
        }
        struct Opening: Decodable {}
    }

    func list(
        _ volume: VolumeName, in listing: FileListing, _ progress: ComparisonProgress
    ) throws(CommandFailure) {
        let side = self
        try Work.run { () async throws(CommandFailure) in
            try await side.fetch(volume, into: listing)
        }
    }

    /// Adds the index of a volume to a listing.
    func fetch(_ volume: VolumeName, into listing: FileListing) async throws(CommandFailure) {
        do throws(PeerError) {
            try await channels.readIndex(of: volume, on: address, timeout: nil) { row in
                try listing.append(
                    FileListing.Entry(
                        key: row.key, size: row.isDelete ? 0 : UInt32(row.size),
                        state: row.isDelete ? .deleted : .listed))
            }
        } catch {
            throw CommandFailure("volume \(volume) of \(name): \(error)")
        }
    }

    func look(
        _ key: NeedleKey, in volume: VolumeName, listed: FileListing.Entry?,
        _ progress: ComparisonProgress
    ) async -> FoundFile {
        if let listed { progress.advance(UInt64(listed.size) + ServerSide.recordBytes) }
        return await stat(key, in: volume).file
    }

    /// A file as the server has it now, and its modification time in unix seconds.
    func stat(_ key: NeedleKey, in volume: VolumeName) async -> (file: FoundFile, modified: UInt64)
    {
        do throws(PeerError) {
            let found = try await channels.call(
                address, timeout: ServerSide.timeout, Pb.volumeNeedleStatus,
                .with {
                    $0.volumeID = volume.id
                    $0.needleID = key
                })
            return (
                .there(cookie: found.cookie, checksum: found.crc, size: found.size),
                found.lastModified
            )
        } catch {
            let text = error.description
            let absent = ["no needle", "not found", "already deleted"]
            // a volume that is gone says nothing about the file
            if error.kind == .unreachable || text.contains("volume not found") {
                return (.unreachable(text), 0)
            }
            let isMissing = error.kind == .notFound || absent.contains(where: text.contains)
            return (isMissing ? .missing : .unreadable(text), 0)
        }
    }

    private typealias Pb = VolumeServerPb_VolumeServer
}
