import Allocation
package import Model
package import ReplicaControl

/// A copy of a shard as its server last reported it.
package struct ObservedShard: Sendable {
    package var server: ConnectedServer
    package var directory: DirectoryID
    package var status: ShardStatus

    package init(server: ConnectedServer, directory: DirectoryID, status: ShardStatus) {
        self.server = server
        self.directory = directory
        self.status = status
    }

    var number: Int { status.id.number }
    var encoding: EncodingID { status.id.encoding }
    var location: ShardLocation { ShardLocation(number: number, server: server.address) }

    func isSameCopy(as other: ObservedShard) -> Bool {
        status.id == other.status.id && server.key == other.server.key
    }
}

/// The shards of one encoding: its description joined with the servers' heartbeats.
package struct ShardSet: Sendable {
    package let encoding: Encoding
    package let ratio: ShardRatio
    /// The copies on servers that send heartbeats.
    ///
    /// A shard has several during a move.
    package let copies: [ObservedShard]
    /// The copies that have the encoding's checksum and no known damage.
    package let intact: [ObservedShard]

    package init(_ encoding: Encoding, among shards: [ObservedShard]) {
        guard let ratio = encoding.ratio else { preconditionFailure("objects have no shards") }
        self.encoding = encoding
        self.ratio = ratio
        copies = shards.filter { $0.encoding == encoding.id && !$0.server.isSilent }
        intact = copies.filter { $0.status.isIntact(in: encoding) }
    }

    package var damaged: [ObservedShard] { copies.filter { !$0.status.isIntact(in: encoding) } }
    /// The shards of which there is no copy at all.
    package var missing: [Int] { numbers(without: copies) }
    /// The shards of which there is no intact copy.
    var lacking: [Int] { numbers(without: intact) }
    package var isComplete: Bool { lacking.isEmpty }

    /// The copies that can supply pages, intact ones first.
    ///
    /// A damaged header hides a copy's checksum, but each of its pages can still be checked.
    var sources: [ObservedShard] {
        intact + damaged.filter { $0.status.ratio == nil || $0.status.belongs(to: encoding) }
    }
    /// The number of different shards among ``sources``.
    var readableCount: Int { ratio.total - numbers(without: sources).count }
    /// Whether more shards are missing or damaged than the parity replaces.
    var hasTooFewIntact: Bool { lacking.count > ratio.parity }
    /// Whether the base can be read, unless too many shards are damaged at the same place.
    package var isReadable: Bool { readableCount >= ratio.data }

    /// What the intact shards survive.
    package var protection: Protection { ShardPlacement(self, .server).protection }

    private func numbers(without shards: [ObservedShard]) -> [Int] {
        let present = shards.reduce(UInt32(0)) { $0 | 1 << $1.number }
        return (0..<ratio.total).filter { present >> $0 & 1 == 0 }
    }
}

extension Scheduler {
    /// Returns the shards that have disconnected during a forced decode, which lookups must list.
    ///
    /// A member gives up the files that the listed shards cannot supply. If a holder only restarts,
    /// the decode has to fail instead.
    package func departedShards(
        of volume: VolumeID, encoding: EncodingID, connected: [ObservedShard]
    ) -> [ObservedShard] {
        (running[volume]?.expectedShards ?? []).filter { shard in
            shard.encoding == encoding && !connected.contains { $0.location == shard.location }
        }
    }
}

extension ShardStatus {
    fileprivate func belongs(to encoding: Encoding) -> Bool {
        encoding.checksums.indices.contains(id.number) && encoding.checksums[id.number] == checksum
    }

    func isIntact(in encoding: Encoding) -> Bool { !isDamaged && belongs(to: encoding) }
}

extension [ObservedShard] {
    /// The number of different machines that hold these shards.
    package var hostCount: Int { Set(map(\.server.groups.host)).count }
}
