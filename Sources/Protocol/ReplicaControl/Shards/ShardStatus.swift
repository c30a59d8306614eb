package import Model

/// One copy of a shard, as its server reports it in heartbeats and replies.
package struct ShardStatus: Sendable, Hashable {
    package var id: ShardID
    package var collection = ""
    /// The position of the directory on its server, as in ``VolumeInfo/diskID``.
    package var diskID: UInt32 = 0
    /// The ratio of the encoding, or `nil` if the shard's header is damaged.
    package var ratio: ShardRatio?
    /// The size of the file in bytes.
    package var size: UInt64 = 0
    /// The CRC-32C of the content.
    ///
    /// A shard is usable only if its encoding lists this checksum.
    package var checksum: UInt32 = 0
    /// Whether any part of the file is known to be damaged.
    ///
    /// Its intact pages are still served.
    package var isDamaged = false
    /// A random number that changes whenever the shard is opened, written or verified.
    ///
    /// A removal names the nonce, so two leaders cannot each delete the copy that the other kept.
    package var nonce: UInt64 = 0
    /// Whether the shard has not been verified within the server's scrub period.
    package var isScrubOverdue = false

    package init(_ id: ShardID) { self.id = id }
}

/// A shard's number, and a server that has the shard or is to receive it.
package struct ShardLocation: Sendable, Hashable {
    package var number: Int
    package var server: PeerAddress

    package init(number: Int, server: PeerAddress) {
        self.number = number
        self.server = server
    }
}
