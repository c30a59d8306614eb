import Access
import HTTPClient
import Model
import Needles
import Pages
import ReplicaControl
import Synchronization
import Volume

/// The HTML status page of a volume server: health issues, then directories and volumes.
enum VolumeServerPage {
    /// The query parameter prefixes of the volume, directory and shard tables.
    static let tables = ["", "d-", "s-"]

    private static let hiddenLog = Page.Section(
        id: "events", title: "Recent events",
        body: "<p>Only admitted callers see this server's log.</p>")

    static func html(
        _ service: VolumeService, _ address: TableQuery, isAdmitted: Bool, showsLog: Bool
    ) -> HTML {
        let volumes = StatusJSON.sorted(service.store.volumes)
        let directories = DirectoryTableRow.rows(service, volumes)
        let scrub = ScrubSummary(service)
        let shards = ShardSummary(service)
        let thinSizes = service.store.thinSizes
        var page = Page(
            "weed volume server \(service.url)",
            healthIssues: LocalHealthIssues(service: service).all(directories, volumes)
                + shards.issues
                + [TierSummary(service: service).issue, scrub.issue].compactMap(\.self),
            verdict: volumes.isEmpty && shards.isEmpty
                ? (shards.unconvertedCount > 0
                    ? "This server has only SeaweedFS's shards" : "No volumes yet")
                : "The \(volumes.isEmpty ? "shards" : "replicas") on this server are healthy",
            summary: masters(service), sections: [],
            footer: "Version \(service.configuration.version), server \(service.store.serverID)")
        func sum(_ field: KeyPath<VolumeInfo, UInt64>) -> UInt64 {
            volumes.reduce(0) { $0 &+ $1[keyPath: field] }
        }
        func requests(_ counter: borrowing Atomic<UInt64>) -> String {
            HTML.number(counter.load(ordering: .relaxed))
        }
        let stored = volumes.reduce(shards.bytes) { $0 &+ (thinSizes[$1.id] ?? $1.size) }
        page.facts = [
            ("Files", HTML.number(volumes.reduce(0) { $0 + $1.files })),
            ("Stored", Quantity.size(stored)),
            ("Garbage", Quantity.size(sum(\.deletedByteCount))),
            ("Volumes", HTML.number(volumes.count)),
            ("Oldest scrub", scrub.fact),
            ("Reads since startup", requests(service.counters.reads)),
            ("Writes since startup", requests(service.counters.writes)),
        ]
        if shards.unconvertedCount > 0 {
            page.facts.append(("SeaweedFS shards", HTML.number(shards.unconvertedCount)))
        }
        let phases = LocalHealthIssues(service: service).phases
        let table = Table<VolumeInfo>.volumes(
            address, limit: service.store.volumeSizeLimit, phases: phases, thinSizes: thinSizes)
        let search = table.search.lowercased()
        let found = (isAdmitted ? volumes : volumes.map(\.withoutBucket)).filter {
            $0.isFound(by: search, phases[$0.id])
        }
        // A browser's refresh is not admitted, since an uploaded page could have sent it.
        let hasBuckets = volumes.contains { CollectionKind($0.collection) != .files }
        page.refreshes = !isAdmitted || !hasBuckets
        page.sections = [
            Page.Section(
                id: "directories", title: "Data directories",
                body: Table<DirectoryTableRow>.directories(address)
                    .html(directories, of: directories.count)),
            Page.Section(
                id: "volumes", title: "Volumes", body: table.html(found, of: volumes.count)),
            showsLog ? service.events.section : hiddenLog,
        ]
        if !isAdmitted, hasBuckets {
            page.footer += ". Only the masters' pages show a browser the names of buckets."
        }
        if !shards.isEmpty {
            let paths = directories.map(\.status.path)
            page.sections.insert(shards.section(address, directories: paths), at: 2)
        }
        return page.html
    }

    private static func masters(_ service: VolumeService) -> HTML {
        let known = service.masterAddresses
        let names = known.isEmpty ? service.configuration.masters : known
        if names.isEmpty { return "" }
        let links = names.enumerated().map { place, name -> HTML in
            let name = PeerAddress(name)?.http ?? name
            let url = PublicURL(server: name)?.url(path: "/") ?? ""
            return #"\#(place > 0 ? ", " : "")<a href="\#(url)">\#(name)</a>"#
        }
        return "<p>Cluster status is on the masters: \(links)</p>"
    }
}

/// A row of the data directory table.
struct DirectoryTableRow {
    let status: DirectoryStatus
    let type: String
    /// The maximum number of volumes.
    let limit: Int
    var volumes = 0
    /// The slots that full replicas and shards take; a thin replica takes none.
    var usedSlots = 0
    /// The number of bytes that compacting the directory's volumes would free.
    var garbage: UInt64 = 0
    /// The bytes that running compactions will give back.
    var borrowed: UInt64 = 0

    static func rows(_ service: VolumeService, _ volumes: [VolumeInfo]) -> [DirectoryTableRow] {
        let places = service.configuration.store.directories
        var rows = zip(
            service.store.directoryStatuses, zip(places, service.store.maxVolumesByDirectory)
        ).map { DirectoryTableRow(status: $0, type: $1.0.diskType, limit: $1.1) }
        for volume in volumes where Int(volume.diskID) < rows.count {
            rows[Int(volume.diskID)].volumes += 1
            if service.store.volume(volume.id)?.base == nil {
                rows[Int(volume.diskID)].usedSlots += 1
            }
            rows[Int(volume.diskID)].garbage &+= volume.deletedByteCount
        }
        var slots = ShardSlots()
        for (number, usage) in slots.update(to: service.shards.report()) {
            rows[number].usedSlots += usage.slots
        }
        for number in rows.indices {
            rows[number].borrowed = service.store.space(inDirectory: number).borrowed
        }
        return rows
    }

    /// The used fraction of the disk, from 0 to 1, without what is only borrowed.
    var share: Double {
        let used = status.used - min(status.used, borrowed)
        return status.all > 0 ? Double(min(used, status.all)) / Double(status.all) : 0
    }
}

extension VolumeInfo {
    /// The volume without its bucket's name, which a search would otherwise reveal letter by letter.
    fileprivate var withoutBucket: VolumeInfo {
        var info = self
        info.collection = PublicText.withoutBuckets(collection)
        info.readOnlyReason = readOnlyReason.map(PublicText.text)
        return info
    }

    /// Whether a search text equals the volume's id, or occurs in its collection or state.
    fileprivate func isFound(by text: String, _ phase: ReplicaPhase?) -> Bool {
        text.isEmpty || text == "\(id)" || collection.lowercased().contains(text)
            || state(phase).lowercased().contains(text)
    }

    /// The text of the State column.
    fileprivate func state(_ phase: ReplicaPhase?) -> String {
        readOnlyReason.map { "read-only: \($0)" }
            ?? (phase?.isServing == false ? "takes no changes" : "writable")
    }
}

extension Table<DirectoryTableRow> {
    fileprivate static func directories(_ address: TableQuery) -> Table {
        Table(
            "directories", prefix: "d-", at: address,
            columns: [
                Column("Directory", "path", by: { $0.status.path }) { "\($0.status.path)" },
                Column("Disk", "type", by: { $0.type }) { "\($0.type.isEmpty ? "hdd" : $0.type)" },
                Column("Volumes", "volumes", number: { UInt64($0.volumes) }) {
                    let slots = Quantity.count(
                        max(0, $0.limit - $0.usedSlots), "free slot")
                    return "\(HTML.number($0.volumes))<small>\(slots)</small>"
                },
                Column("Used", "full", number: { UInt64($0.share * 10_000) }) { row in
                    guard row.status.all > 0 else { return "" }
                    let garbage = Double(row.garbage) / Double(row.status.all)
                    return .disk(row.share, garbage: garbage)
                },
                Column("Free", "free", number: { $0.status.free }) {
                    $0.status.all > 0
                        ? "\(Quantity.size($0.status.free)) of \(Quantity.size($0.status.all))" : ""
                },
                Column("Garbage", "garbage", number: { $0.garbage }) {
                    "\(Quantity.size($0.garbage))"
                },
            ])
    }
}

extension Table<VolumeInfo> {
    fileprivate static func volumes(
        _ address: TableQuery, limit: UInt64, phases: [VolumeID: ReplicaPhase],
        thinSizes: [VolumeID: UInt64]
    ) -> Table {
        let phase = { @Sendable (info: VolumeInfo) in phases[info.id].map { "\($0)" } ?? "" }
        return Table(
            "volumes", prefix: "", at: address, find: "Volume id, collection or state",
            empty: "<p>No volumes yet. The master creates them on demand.</p>",
            columns: [
                Column("Volume", "id", number: { UInt64($0.id) }, rising: true) { "\($0.id)" },
                Column("Collection", "collection", by: { $0.collection }) { "\($0.collection)" },
                Column("Files", "files", number: { $0.files }) { "\(HTML.number($0.files))" },
                Column("Size", "size", number: { $0.size }) { info in
                    if let local = thinSizes[info.id] {
                        return
                            "\(Quantity.size(info.size))<small>encoded; \(Quantity.size(local)) here</small>"
                    }
                    guard limit > 0 else { return "\(Quantity.size(info.size))" }
                    let garbage = Double(info.deletedByteCount) / Double(limit)
                    return """
                        \(Quantity.size(info.size))\
                        \(.bar(Double(info.size) / Double(limit), garbage: garbage))
                        """
                },
                Column("Garbage", "garbage", number: { $0.deletedByteCount }) {
                    "\(Quantity.size($0.deletedByteCount))"
                },
                Column("Configured copies", "copies", number: { UInt64($0.replication.copies) }) {
                    "\($0.replication.copies)"
                },
                Column("Phase", "phase", by: { phase($0) }) { "\(phase($0))" },
                Column("TTL", "ttl", number: { $0.ttl.seconds }) {
                    $0.ttl.isNone ? "none" : "\($0.ttl)"
                },
                Column("State", "state", by: { $0.state(phases[$0.id]) }) { info in
                    info.readOnlyReason.map { "read-only<small>\($0)</small>" }
                        ?? "\(info.state(phases[info.id]))"
                },
            ])
    }
}
