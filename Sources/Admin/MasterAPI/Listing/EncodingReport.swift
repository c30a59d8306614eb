import AdminDocuments
import Allocation
import Cluster
import Master
import Model
import ReplicaControl

/// One encoding of a volume with its connected shards, for `/vol/replicas` and the volume's page.
struct EncodingReport {
    let id: EncodingID
    let state: EncodingStateName
    let shards: [ObservedShard]
    private let encoding: Encoding?

    /// Returns the encodings that the row lists, followed by the others that have shards.
    static func all(of set: ReplicaSet) -> [EncodingReport] {
        let known = set.row.encodings
        let listed = known.listed.map(\.encoding.id)
        let shards = Dictionary(grouping: set.shards, by: \.status.id.encoding)
        return (listed + shards.keys.filter { !listed.contains($0) }.sorted()).map { id in
            let state: EncodingStateName =
                if let entry = known[id] {
                    entry.isReady ? .ready : .pending
                } else {
                    known.retired.contains(id) ? .retired : .unlisted
                }
            return EncodingReport(
                id: id, state: state, shards: shards[id] ?? [], encoding: known[id]?.encoding)
        }
    }

    /// The numbers of the shards that should exist, and that no connected server has.
    var missing: [Int] {
        guard state == .ready, let ratio = encoding?.ratio else { return [] }
        return Set(0..<ratio.total).subtracting(shards.map(\.status.id.number)).sorted()
    }

    /// Returns the state of a shard; one with another checksum than its encoding's is damaged.
    func state(of shard: ObservedShard) -> ShardStateName {
        let expected = encoding?.checksums.dropFirst(shard.status.id.number).first
        let isForeign = expected != nil && expected != shard.status.checksum
        return shard.status.isDamaged || isForeign ? .damaged : .intact
    }

    /// The encoding as `/vol/replicas` lists it.
    var listed: ListedEncoding {
        var listed = ListedEncoding(id: Encoding.name(of: id), state: state)
        let ratio = encoding?.ratio ?? shards.lazy.compactMap(\.status.ratio).first
        listed.ratio = ratio?.description
        if let encoding, encoding.isComplete { listed.baseSize = encoding.baseSize }
        listed.missing = missing.unlessEmpty
        listed.shards = shards.map { shard in
            var entry = ListedEncoding.Shard(
                number: shard.status.id.number, node: shard.server.url, size: shard.status.size,
                state: state(of: shard))
            entry.directory = shard.path
            return entry
        }
        return listed
    }
}

extension ObservedShard {
    /// The path of the shard's directory.
    var path: String { server.directories.first { $0.id == directory }?.path ?? "" }
}
