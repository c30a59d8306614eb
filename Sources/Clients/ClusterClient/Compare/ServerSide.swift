package import Model
package import PeerCalls
import RPC

/// A running weed or SeaweedFS volume server as one side of a comparison.
package struct ServerSide: ComparedSide {
    package let address: PeerAddress
    package let channels: PeerChannels

    /// The maximum size of a `/status` response in bytes.
    private static let statusLimit = 256 << 20
    /// The approximate overhead of a record in bytes, added to each file's size to report progress.
    private static let recordBytes: UInt64 = 32

    package init(address: PeerAddress, channels: PeerChannels) {
        self.address = address
        self.channels = channels
    }

    package var name: String { address.http }
    private var reader: ReplicaReader { ReplicaReader(address: address, channels: channels) }

    package func volumes() throws(ClientFailure) -> [VolumeName: UInt64] {
        let masters = MasterList(masters: [address])
        let response = try ClusterClient.with(
            masters: masters, responseLimit: ServerSide.statusLimit
        ) { client async throws(ClientFailure) in
            do throws(ClusterError) {
                return try await client.ask("volumes", ClusterRequest(address.http, "/status"))
            } catch {
                throw ClientFailure("\(error)")
            }
        }
        guard !response.isRefusalOrFault else {
            throw ClientFailure("\(name): \(response.failure)")
        }
        guard response.status == 200, let status = response.decoded(Status.self) else {
            throw ClientFailure(
                "\(name) is not a volume server: it returned status \(response.status)")
        }
        guard (status.OpeningVolumes ?? []).isEmpty else {
            throw ClientFailure("\(name) is still opening its volumes: try again in a moment")
        }
        let volumes = (status.Volumes ?? []).map { volume in
            (VolumeName(collection: volume.Collection ?? "", id: volume.Id), volume.Size ?? 0)
        }
        return Dictionary(volumes) { first, _ in first }
    }

    package func omittedVolumes() throws(ClientFailure) -> [OmittedVolume] {
        try Work.run { [address, channels] () async throws(ClientFailure) in
            try await ClientFailure.catching { try await OmittedVolume.all(on: address, channels) }
        }
    }

    // The property names match SeaweedFS's JSON.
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

    package func list(
        _ volume: VolumeName, in listing: FileListing, _ progress: ComparisonProgress
    ) throws(ClientFailure) {
        try Work.run { [reader] () async throws(ClientFailure) in
            try await reader.fetch(volume, into: listing)
        }
    }

    package func stat(
        _ key: NeedleKey, in volume: VolumeName, listed: FileListing.Entry?,
        _ progress: ComparisonProgress
    ) async -> FoundFile {
        if let listed { progress.advance(UInt64(listed.size) + ServerSide.recordBytes) }
        return await reader.stat(key, in: volume).file
    }
}
