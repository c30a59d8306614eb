package import Cluster
package import Model
package import ReplicaControl

/// The reported shards of all servers, by volume.
package struct ShardIndex {
    /// A ``ShardStatus`` and its server, in 64 bytes.
    private struct Row: Sendable {
        let server: ServerKey
        let collection: String
        let encoding, size, nonce: UInt64
        let checksum, diskID: UInt32
        let number, data, parity: UInt8
        let isDamaged, isScrubOverdue: Bool

        init(_ status: ShardStatus, on server: ServerKey) {
            self.server = server
            collection = status.collection
            encoding = status.id.encoding
            size = status.size
            nonce = status.nonce
            checksum = status.checksum
            diskID = status.diskID
            number = UInt8(clamping: status.id.number)
            data = UInt8(status.ratio?.data ?? 0)
            parity = UInt8(status.ratio?.parity ?? 0)
            isDamaged = status.isDamaged
            isScrubOverdue = status.isScrubOverdue
        }

        func status(_ volume: VolumeID) -> ShardStatus {
            var status = ShardStatus(
                ShardID(volume: volume, encoding: encoding, number: Int(number)))
            status.collection = collection
            status.size = size
            status.nonce = nonce
            status.checksum = checksum
            status.diskID = diskID
            status.ratio = ShardRatio(data: Int(data), parity: Int(parity))
            status.isDamaged = isDamaged
            status.isScrubOverdue = isScrubOverdue
            return status
        }
    }

    private var rows = VolumeTable<[Row]>()

    /// The volumes that have shards, ascending.
    var volumeIDs: [VolumeID] { rows.keys }

    /// A volume's shards by encoding, number and server.
    ///
    /// The shards of a disconnected server are included until ``prune(_:keeping:)``.
    package subscript(id: VolumeID) -> [(server: ServerKey, status: ShardStatus)] {
        rows[id]?.map { ($0.server, $0.status(id)) } ?? []
    }

    /// Applies an update to the index and the server's totals; returns whether anything changed.
    mutating func apply(_ update: ShardUpdate, on server: ServerKey, _ totals: inout ShardTotals)
        -> Bool
    {
        let id = update.volume
        let all = rows[update.volume] ?? []
        var old: [ShardID: ShardStatus] = [:]
        for row in all where row.server == server {
            let status = row.status(id)
            old[status.id] = status
        }
        var new = update.removed == nil ? [:] : old
        for shard in update.removed ?? [] { new[shard] = nil }
        for status in update.listed { new[status.id] = status }
        guard new != old else { return false }
        totals.replace(Array(old.values), with: Array(new.values), of: id)
        let kept = all.filter { $0.server != server } + new.values.map { Row($0, on: server) }
        store(
            kept.sorted {
                ($0.encoding, $0.number, $0.server) < ($1.encoding, $1.number, $1.server)
            }, as: id)
        return true
    }

    /// Drops a volume's shards on servers that have disconnected.
    mutating func prune(_ id: VolumeID, keeping servers: ServerTable) {
        guard let all = rows[id] else { return }
        let kept = all.filter { servers.index(forKey: $0.server) != nil }
        if kept.count < all.count { store(kept, as: id) }
    }

    private mutating func store(_ list: [Row], as id: VolumeID) {
        // `map` allocates no spare capacity, which could double the index's memory.
        rows[id] = list.isEmpty ? nil : list.map { $0 }
    }
}

/// The sums over one server's shards.
package struct ShardTotals {
    /// The number of parts into which a volume slot is divided, since a shard takes a fraction.
    private static let slotParts = 1 << 24

    private(set) var volumes: Set<VolumeID> = []
    package private(set) var count = 0
    /// The shards' share of ``ServerNode/digest``.
    private(set) var digest: UInt64 = 0
    private var directories: [UInt32: (parts: Int, bytes: UInt64)] = [:]

    /// Returns the slots and the bytes that shards take in some directories.
    ///
    /// The slots of each directory are rounded up, as its server does.
    func usage(where isWanted: (_ diskID: UInt32) -> Bool) -> (slots: Int, bytes: UInt64) {
        var slots = 0
        var bytes = UInt64(0)
        for (disk, sum) in directories where isWanted(disk) {
            slots += (sum.parts + ShardTotals.slotParts - 1) / ShardTotals.slotParts
            bytes &+= sum.bytes
        }
        return (slots, bytes)
    }

    fileprivate mutating func replace(
        _ old: [ShardStatus], with new: [ShardStatus], of volume: VolumeID
    ) {
        for status in old { add(status, times: -1) }
        for status in new { add(status, times: 1) }
        if new.isEmpty { volumes.remove(volume) } else { volumes.insert(volume) }
    }

    private mutating func add(_ status: ShardStatus, times sign: Int) {
        let factor = UInt64(truncatingIfNeeded: sign)
        count += sign
        digest &+= factor &* status.digest
        var sum = directories[status.diskID] ?? (0, 0)
        sum.parts += sign * (ShardTotals.slotParts / (status.ratio ?? .standard).data)
        sum.bytes &+= factor &* status.size
        directories[status.diskID] = sum.parts == 0 ? nil : sum
    }
}
