package import Model
package import PeerCalls
import RPC
package import ReplicaControl
package import WireMessages

/// A volume that has files in a directory or on a server, but no replica that a command can open.
///
/// A command that claims to cover that place must not succeed without it.
package struct OmittedVolume: Sendable, CustomStringConvertible {
    /// How long a server may take to list these volumes, which needs no disk.
    private static let timeout = Duration.seconds(5)

    package let name: VolumeName
    package let reason: String
    /// Whether the files are shards, so that the cluster may still serve the volume.
    package private(set) var isInShards = false
    /// Whether the volume's other files exist without its data file; only a directory's entry says so.
    package var hasLostDataFile = false
    /// The directory, or the server's `host:port`.
    package var place = ""

    package init(_ name: VolumeName, reason: String) {
        self.name = name
        self.reason = reason
    }

    package init(encoded name: VolumeName) {
        self.init(name, reason: "only shards of it are there; see `weed volume list \(name.id)`")
        isInShards = true
    }

    package init(unconverted name: VolumeName) {
        self.init(name, reason: ClientFailure.unconverted(name.id).description)
        isInShards = true
    }

    package var description: String { "volume \(name.id) (\(place)): \(reason)" }

    package var message: VolumeServerPb_UnservedVolume {
        .with {
            $0.volumeID = name.id
            $0.collection = name.collection
            $0.reason = reason
            $0.isInShards = isInShards
        }
    }

    /// Returns the first entry of each volume, sorted by id.
    package static func distinct(_ all: [OmittedVolume]) -> [OmittedVolume] {
        var seen: Set<VolumeName> = []
        return all.filter { seen.insert($0.name).inserted }.sorted { $0.name.id < $1.name.id }
    }

    /// Asks a volume server; SeaweedFS names none.
    package static func all(on server: PeerAddress, _ channels: PeerChannels)
        async throws(PeerError) -> [OmittedVolume]
    {
        try await channels.call(
            server, timeout: timeout, VolumeServerPb_VolumeServer.volumeServerStatus,
            .with { $0.listsUnserved = true }
        ).unservedVolumes.map {
            var volume = OmittedVolume(
                VolumeName(collection: $0.collection, id: $0.volumeID), reason: $0.reason)
            volume.isInShards = $0.isInShards
            volume.place = server.http
            return volume
        }
    }
}

extension [OmittedVolume] {
    /// A message that names these volumes, and the first one's cause; `nil` if there are none.
    package var omission: String? {
        first.map {
            "left out " + (count > 1 ? "volumes \(map(\.name.id).listed(20)); " : "") + "\($0)"
        }
    }
}

extension ClientFailure {
    /// Returns the failure for a volume whose files are only in SeaweedFS's shards.
    package static func unconverted(_ id: VolumeID) -> ClientFailure {
        ClientFailure(
            "it is erasure-coded in SeaweedFS's format; convert it with `weed volume encode \(id)`, "
                + "or with `ec.decode` while SeaweedFS serves it")
    }
}
