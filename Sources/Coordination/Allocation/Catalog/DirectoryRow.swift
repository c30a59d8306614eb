package import Model

/// The catalog's entry for a data directory.
///
/// If a server reports no persistent directory ids, one entry stands for the whole server.
package struct DirectoryRow: Sendable, Hashable {
    package var id: DirectoryID
    /// The persistent id that the server reports for the directory; `id` is a hash of this string.
    package var name: String
    /// The server's persistent id.
    package var serverID: String
    /// The server's `host:port`.
    package var url: String
    /// The server's public URL and gRPC port; empty and 0 if the stored row lacks them.
    package var publicURL = ""
    package var grpcPort: UInt16 = 0
    package var path = ""
    package var dataCenter = ""
    package var rack = ""
    /// The server's `-hostId`; empty if its address names its machine, or the format has no room for it.
    package var hostID = ""
    /// Whether `weed server -eachDisk` runs a server for this directory alone, if the format has room to say so.
    package var hasOwnServer = false
    /// When a leader last saw the directory, in Unix seconds; 0 while it is connected.
    package var lastSeen: UInt64 = 0
    /// When a new directory took this one's address and path, in Unix seconds.
    package var replacedAt: UInt64?
    /// The volumes of which the directory has shards in SeaweedFS's format.
    ///
    /// These volumes have no row until they are converted, because they have no replica to list.
    package var unconvertedVolumes: [VolumeID] = []
    /// The stored fields of a later release, which are written back as they are.
    var unknownFields: [UInt8] = []

    package init(name: String, serverID: String, url: String) {
        id = DirectoryID(name)
        self.name = name
        self.serverID = serverID
        self.url = url
    }

    /// The host in ``url``.
    package var addressHost: String { PeerAddress(url)?.host ?? url }

    /// The name of the directory's machine.
    package var machine: String { hostID.isEmpty ? addressHost : hostID }
}
