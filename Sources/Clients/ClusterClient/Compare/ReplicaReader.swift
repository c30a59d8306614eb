package import Model
package import PeerCalls
import RPC
import ReplicaControl
import WireMessages

/// A file's status, as reported by a server that has read and verified the whole file.
package struct FileStatus: Sendable {
    package let file: FoundFile
    /// Unix seconds; 0 if the file has no modification time.
    package var modified: UInt64 = 0
    package var ttl = TimeToLive.none
    /// A hash of the file's metadata; `nil` from SeaweedFS.
    package var metadataDigest: UInt64?

    package init(_ file: FoundFile) { self.file = file }
}

/// Inspects the replicas on one volume server, which may run SeaweedFS or any weed release.
package struct ReplicaReader: Sendable {
    private typealias Methods = VolumeServerPb_VolumeServer

    /// How long a server may take to read a file.
    private static let timeout = Duration.seconds(60)

    package let address: PeerAddress
    private let channels: PeerChannels

    package init(address: PeerAddress, channels: PeerChannels) {
        self.address = address
        self.channels = channels
    }

    /// Adds the index of a volume to a listing.
    package func fetch(_ volume: VolumeName, into listing: FileListing) async throws(ClientFailure)
    {
        do throws(PeerError) {
            try await channels.readIndex(of: volume, on: address, timeout: nil) { row in
                try listing.append(
                    FileListing.Entry(
                        key: row.key, size: row.isDelete ? 0 : UInt32(row.size),
                        state: row.isDelete ? .deleted : .listed))
            }
        } catch {
            throw ClientFailure("volume \(volume) of \(address.http): \(error)")
        }
    }

    /// Asks the server to read and verify a file, and returns the file's status.
    ///
    /// With `acceptsLoss`, a file that lacks shards is unreadable instead of unreachable. The content
    /// of a tiered file is downloaded only with `verifiesTiered`.
    package func stat(
        _ key: NeedleKey, in volume: VolumeName, acceptsLoss: Bool = false,
        verifiesTiered: Bool = false
    ) async -> FileStatus {
        do throws(PeerError) {
            let found = try await channels.call(
                address, timeout: ReplicaReader.timeout, Methods.volumeNeedleStatus,
                .with {
                    $0.volumeID = volume.id
                    $0.needleID = key
                    $0.acceptsLoss = acceptsLoss
                    $0.verifiesTiered = verifiesTiered
                })
            var status = FileStatus(
                .there(cookie: found.cookie, checksum: found.crc, size: found.size))
            status.modified = found.lastModified
            status.ttl = (try? TimeToLive(parsing: found.ttl)) ?? .none
            status.metadataDigest = found.metadataDigest == 0 ? nil : found.metadataDigest
            return status
        } catch {
            let text = error.description
            // A missing volume does not prove that the file is missing.
            if error.kind == .unreachable || LegacyError.isMissingVolume(text) {
                return FileStatus(.unreachable(text))
            }
            let isMissing = error.kind == .notFound || LegacyError.isMissingFile(text)
            return FileStatus(isMissing ? .missing : .unreadable(text))
        }
    }

    /// Asks the server to verify every checksum of a volume.
    ///
    /// - Returns: A description of the first damage found, or `nil` if the replica is intact.
    func scrub(_ id: VolumeID) async throws(ClientFailure) -> String? {
        do throws(PeerError) {
            let found = try await channels.call(address, timeout: nil) {
                try await $0.unary(Methods.scrubVolume, .full(of: id))
            }
            return found.problems(fallback: "the replica is damaged").first
        } catch {
            throw ClientFailure("the replica could not be verified: \(error)")
        }
    }
}
