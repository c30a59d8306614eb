import Cluster
import Master
import Model
import ReplicaControl

/// Counts connected volumes by their configured copies, their ratio of shards, or the tier.
struct CopyTally {
    private var plain: [Int: Int] = [:]
    private var encoded: [ShardRatio: (members: Int, volumes: Int)] = [:]
    private var tiered: [Int: Int] = [:]

    /// Counts all volumes, each in the tally that `group` returns for its collection.
    static func all<Key: Hashable>(in topology: Topology, by group: (String) -> Key) -> [Key: Self]
    {
        var all: [Key: Self] = [:]
        for layout in topology.shownLayouts {
            all[group(layout.key.collection), default: Self()]
                .plain[layout.key.replication.copies, default: 0] += layout.volumeCount
        }
        for id in topology.encodedVolumes.keys {
            guard let volume = topology.encodedVolumes[id], let entry = topology.volumes[id]
            else { continue }
            let key = topology.layouts[entry.layout].key
            all[group(key.collection), default: Self()].move(volume, from: key.replication.copies)
        }
        return all
    }

    private mutating func move(_ volume: EncodedVolume, from copies: Int) {
        plain[copies]? -= 1
        guard let ratio = volume.ratio else { return tiered[volume.members, default: 0] += 1 }
        let sum = encoded[ratio] ?? (volume.members, 0)
        encoded[ratio] = (min(sum.members, volume.members), sum.volumes + 1)
    }

    /// The counts with the fewest copies first, then those by ratio, and tiered volumes last.
    var counts: [CopyCount] {
        let copied = plain.filter { $0.value > 0 }.sorted { $0.key < $1.key }
        let sharded = encoded.sorted { $0.key.description < $1.key.description }.map {
            CopyCount(copies: $1.members, volumes: $1.volumes, ratio: $0.description)
        }
        return copied.map { CopyCount(copies: $0, volumes: $1) } + sharded
            + tiered.sorted(by: <).map { CopyCount(copies: $0, volumes: $1, isTiered: true) }
    }

    /// The fewest copies of a volume that is neither encoded nor tiered.
    var fewestCopies: Int? { plain.filter { $0.value > 0 }.keys.min() }

    /// The form that has the fewest pieces to spare, with that number.
    var weakest: (spare: Int, form: String)? {
        var all: [(spare: Int, form: String)] = tiered.keys.map { ($0 - 1, "tiered data") }
        for (ratio, sum) in encoded {
            all.append((min(ratio.parity, sum.members - 1), "\(ratio) shards"))
        }
        if let fewestCopies { all.append(Self.form(ofCopies: fewestCopies)) }
        return all.min { $0 < $1 }
    }

    static func form(ofCopies count: Int) -> (spare: Int, form: String) {
        (count - 1, count == 1 ? "one copy" : "\(count) copies")
    }
}
