import Metrics
import Model
import Needles
import Pages
import ReplicaControl
import Shards
import Synchronization
import Volume

/// A server's shards, for the status page and metrics.
struct ShardSummary {
    private let shards: [ShardStatus]
    /// The collection and size of every shard, including those in SeaweedFS's format.
    private let sizes: [(collection: String, size: UInt64)]
    private let counters: ShardCounters
    private let unavailableReads: UInt64

    init(_ service: VolumeService) {
        shards = service.shards.host.shards.all
        var sizes = shards.map { (collection: $0.collection, size: $0.size) }
        for entry in service.unconverted.host.entries {
            for size in entry.sizes { sizes.append((entry.volume.collection, size)) }
        }
        self.sizes = sizes
        counters = service.shards.host.counters
        unavailableReads = service.reads.failures.unavailableReads.load(ordering: .relaxed)
    }

    var isEmpty: Bool { shards.isEmpty }
    /// The number of shards that are still in SeaweedFS's format.
    var unconvertedCount: Int { sizes.count - shards.count }
    var bytes: UInt64 { sizes.reduce(0) { $0 + $1.size } }

    /// The number and size of the shards of each collection that has any.
    var collections: [(name: String, count: Int, bytes: UInt64)] {
        Dictionary(grouping: sizes) { ExactName($0.collection) }.sorted { $0.key < $1.key }
            .map { ($0.key.text, $0.value.count, $0.value.reduce(0) { $0 + $1.size }) }
    }

    func write(to text: inout MetricsText) {
        text.gauge(
            "weed_damaged_shards", "Shards that are known to be damaged and are not rebuilt yet."
        ) {
            $0.add(shards.count(where: \.isDamaged))
        }
        text.gauge("weed_scrub_overdue_shards", "Shards that were not scrubbed within the period.")
        {
            $0.add(shards.count(where: \.isScrubOverdue))
        }
        text.counter("weed_shard_scrub_bytes_total", "Bytes of shards that were scrubbed.") {
            $0.add(counters.scrubbedBytes)
        }
        text.counter(
            "weed_shard_reconstructed_bytes_total",
            "Bytes that had to be computed from other shards."
        ) { $0.add(counters.reconstructedBytes) }
        text.counter(
            "weed_shard_failed_fetches_total", "Reads of remote shards that failed or were late."
        ) {
            $0.add(counters.failedFetches)
        }
        text.counter(
            "weed_shard_unavailable_reads_total",
            "Reads of files for which too few shards responded."
        ) { $0.add(unavailableReads) }
    }

    var issues: [HealthIssue] {
        let damaged = shards.filter(\.isDamaged)
        let overdue = shards.filter(\.isScrubOverdue)
        var issues: [HealthIssue] = []
        if !damaged.isEmpty {
            issues.append(
                HealthIssue(
                    .atRisk, "This server has \(Quantity.count(damaged.count, "damaged shard"))",
                    reasons: damaged.map(\.id.description).limited,
                    remedy: "Check the disk. The leader rebuilds damaged shards, and reads use "
                        + "the other shards meanwhile."))
        }
        if !overdue.isEmpty {
            issues.append(
                HealthIssue(
                    .note, "The scrub of \(Quantity.count(overdue.count, "shard")) is overdue",
                    reasons: overdue.map(\.id.description).limited, remedy: ScrubSummary.remedy))
        }
        return issues
    }

    /// Returns the page's table of shards.
    func section(_ address: TableQuery, directories: [String]) -> Page.Section {
        let table = Table<ShardStatus>.shards(address, directories: directories)
        return Page.Section(
            id: "shards", title: "Shards", body: table.html(shards, of: shards.count))
    }
}

extension Table<ShardStatus> {
    /// The status page's table of shards; `address` has its sorting and paging, and `directories`
    /// the paths by disk id.
    fileprivate static func shards(_ address: TableQuery, directories: [String]) -> Table {
        let path = { @Sendable (shard: ShardStatus) in directories[Int(shard.diskID)] }
        let ratio = { @Sendable (shard: ShardStatus) in shard.ratio?.description ?? "" }
        let state = { @Sendable (shard: ShardStatus) in shard.isDamaged ? "damaged" : "intact" }
        return Table(
            "shards", prefix: "s-", at: address,
            columns: [
                Column("Volume", "id", number: { UInt64($0.id.volume) }, rising: true) {
                    "\($0.id.volume)"
                },
                Column("Collection", "collection", by: { $0.collection }) { "\($0.collection)" },
                Column("Shard", "number", number: { UInt64($0.id.number) }, rising: true) {
                    "\($0.id.number)"
                },
                Column("Encoding", "encoding", by: { ratio($0) }) {
                    "\(ratio($0))<small>\(Encoding.name(of: $0.id.encoding))</small>"
                },
                Column("Size", "size", number: { $0.size }) { "\(Quantity.size($0.size))" },
                Column("Directory", "path", by: { path($0) }) { "\(path($0))" },
                Column("State", "state", by: { state($0) }) { "\(state($0))" },
            ])
    }
}

extension VolumeStore {
    /// The size of each thin replica's own file; its ``VolumeInfo/size`` includes the base.
    var thinSizes: [VolumeID: UInt64] {
        volumes.reduce(into: [:]) { if $1.base != nil { $0[$1.id] = $1.localSize } }
    }
}
