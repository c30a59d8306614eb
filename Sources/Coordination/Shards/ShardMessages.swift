import Erasure
package import Model
package import ReplicaControl

/// A request for up to 64 pages of a shard, each followed by its checksum.
package struct ShardRead: Sendable, Hashable {
    package var volume: VolumeID
    package var encoding: Encoding
    package var number: Int
    package var firstPage: Int
    package var pageCount: Int

    package init(volume: VolumeID, encoding: Encoding, number: Int, firstPage: Int, pageCount: Int)
    {
        self.volume = volume
        self.encoding = encoding
        self.number = number
        self.firstPage = firstPage
        self.pageCount = pageCount
    }

    /// Checks a request that came from the network.
    func validated() throws(StepError) -> (format: ShardFormat, pages: Range<Int>) {
        let format = try ShardFormat(checking: encoding, of: volume, shards: [number])
        guard pageCount > 0, pageCount <= PageRun.limit, firstPage >= 0,
            firstPage <= format.pageCount - pageCount
        else {
            throw StepError(
                .refused,
                "cannot read \(pageCount) pages at page \(firstPage) of \(format.id(of: number)): "
                    + "it has \(format.pageCount), and a read takes 1 to \(PageRun.limit)")
        }
        return (format, firstPage..<firstPage + pageCount)
    }
}

/// A ``ShardRead`` and the server that is to answer it.
package struct ShardFetch: Sendable, Hashable {
    package var server: PeerAddress
    package var read: ShardRead
    /// Whether no client waits for the pages, so that the holder's maintenance rate applies.
    package var isMaintenance = false

    package init(server: PeerAddress, read: ShardRead) {
        self.server = server
        self.read = read
    }
}

/// Announces a shard to the server that is to store it.
package struct ShardUpload: Sendable, Hashable {
    package var volume: VolumeName
    package var diskType: String
    package var number: Int
    package var encoding: Encoding
    /// Whether the shard is made from a replica, so that the encoding's checksums are still zeros.
    ///
    /// Such a shard may result from a repeated request, so it never replaces a different one.
    package var isFirst: Bool

    package init(
        volume: VolumeName, diskType: String, number: Int, encoding: Encoding, isFirst: Bool
    ) {
        self.volume = volume
        self.diskType = diskType
        self.number = number
        self.encoding = encoding
        self.isFirst = isFirst
    }
}

/// Takes the pages of one shard in order; its calls block, and are made one at a time.
package protocol ShardSink: AnyObject, Sendable {
    /// Takes 1 to 64 pages, each followed by its checksum.
    func append(_ pages: [UInt8]) throws(StepError)
    /// Compares the shard with the complete encoding, and returns once it is durable.
    func finish(_ encoding: Encoding) throws(StepError)
    /// Discards the shard, unless it is finished or discarded already.
    func cancel()
}

extension ShardFormat {
    /// Throws unless `encoding` describes written shards that include the given ones.
    init(checking encoding: Encoding, of volume: VolumeID, shards: [Int] = []) throws(StepError) {
        var name: String { "encoding \(Encoding.name(of: encoding.id)) of volume \(volume)" }
        guard let format = ShardFormat(encoding, of: volume) else {
            throw StepError(.refused, "\(name) does not describe shards that this server can read")
        }
        for number in shards where number < 0 || number >= format.ratio.total {
            throw StepError(.refused, "\(name) is \(format.ratio), and has no shard \(number)")
        }
        self = format
    }
}
