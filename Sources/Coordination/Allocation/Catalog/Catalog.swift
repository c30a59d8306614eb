package import Model
import ReplicaControl

/// One write of the catalog.
package enum CatalogChange: Sendable, Hashable {
    /// Stores a row and increments its revision, if the stored row has the same revision.
    case put(VolumeRow)
    /// Removes a row, if it still has this revision.
    case drop(VolumeID, revision: UInt64)
    case putDirectory(DirectoryRow)
    case dropDirectory(DirectoryID)
    /// Replaces a rule, if it is still the stored one; an empty rule stands for none.
    case replaceRule(CollectionRule, with: CollectionRule)
    /// Replaces the site record, if it is still the stored one.
    case replaceSite(SiteRecord, with: SiteRecord)
    /// Replaces the default replication, if it is still the stored one.
    ///
    /// Only a catalog that ``Catalog/storesChoices`` may get this change.
    case replaceChoice(ReplicationChoice?, with: ReplicationChoice)
}

/// The result of applying a ``CatalogChange``.
package enum CatalogOutcome: UInt8, Sendable, Hashable {
    case applied
    /// The stored row has a different revision, or the stored rule is another.
    case conflict
    /// The catalog has reached a limit.
    case full
}

/// The masters' replicated record of every volume with its replicas, every data directory and every rule.
///
/// Rows are never evicted: a change that would exceed a limit is refused.
package struct Catalog: Sendable, Hashable {
    /// The maximum number of replicas, not counting retired ones.
    package static let replicaLimit = 1 << 24
    /// The maximum number of volume rows, including deleted volumes.
    package static let volumeLimit = 1 << 24
    package static let directoryLimit = 1 << 19
    /// The maximum encoded size of all rows, which must fit into a snapshot.
    package static let byteLimit = 1 << 30
    /// The base-2 logarithm of the number of volume ids per page.
    ///
    /// Rows are stored encoded in small pages, so that copy-on-write copies only the changed page.
    private static let volumePageBits: UInt64 = 8
    /// The number of the first of the 1,024 pages into which directories are hashed.
    ///
    /// All volume pages have lower numbers.
    static let firstDirectoryPage: UInt64 = 1 << 32
    /// The number of the page that holds all rules, and exists only in snapshots.
    static let rulePage: UInt64 = 1 << 33
    /// Like ``rulePage``, for the site record.
    static let sitePage = rulePage + 1

    /// The catalog's id; 0 while the catalog is not enabled.
    ///
    /// It is a hash of the cluster's id and its recovery number, which `weed raft recover`
    /// raises.
    package private(set) var authority: UInt64 = 0
    package private(set) var directories: [DirectoryID: DirectoryRow] = [:]
    package private(set) var rules = RuleTable()
    package private(set) var site = SiteRecord()
    /// The default replication; `nil` until an operator or the leader has chosen one.
    package private(set) var replicationChoice: ReplicationChoice?
    /// The format in which the catalog is stored, which limits what it can hold.
    package private(set) var format = StateFormat.oldest
    package private(set) var buckets = BucketTable()
    package private(set) var volumeCount = 0
    package private(set) var replicaCount = 0
    private var pages = PageTable()
    /// The numbers of the pages that hold volumes, ascending.
    private var volumePages: [UInt64] = []
    private var byteCount = 0

    package init() {}

    /// Whether the catalog is replicated by Raft.
    ///
    /// While it is not enabled, each leader keeps a catalog of its own in memory.
    package var isEnabled: Bool { authority != 0 }

    /// Whether the format has room for ``replicationChoice``, ``VolumeRow/keepsOneCopy`` and directories' machines.
    package var storesChoices: Bool { format >= .numbered }

    /// Moves to a newer format; the format never falls.
    package mutating func raiseFormat(to new: StateFormat) { format = max(format, new) }

    package subscript(id: VolumeID) -> VolumeRow? {
        guard let page = pages[Catalog.page(of: id)] else { return nil }
        return page.position(of: UInt64(id)).map(page.volume)
    }

    /// Up to `limit` rows with ids from `first` on, ascending.
    package func rows(from first: VolumeID = 0, limit: Int = .max) -> [VolumeRow] {
        var rows: [VolumeRow] = []
        for number in volumePages[volumePages.position(from: Catalog.page(of: first))...] {
            guard rows.count < limit, let page = pages[number] else { break }
            let positions = page.position(from: UInt64(first))..<page.keys.count
            rows += positions.prefix(limit - rows.count).map(page.volume)
        }
        return rows
    }

    /// Calls `body` for every row, ascending, without decoding all at once.
    package func forEachRow(_ body: (VolumeRow) -> Void) {
        for number in volumePages {
            guard let page = pages[number] else { continue }
            for position in page.keys.indices { body(page.volume(at: position)) }
        }
    }

    /// The ids of all rows, ascending.
    package var volumeIDs: [VolumeID] {
        volumePages.flatMap { pages[$0]?.keys.map { VolumeID(truncatingIfNeeded: $0) } ?? [] }
    }

    /// Returns the volumes whose rows differ from those of an earlier copy, ascending.
    ///
    /// Unchanged pages share their storage, so they cost nothing to compare.
    package func changedVolumes(since old: Catalog) -> [VolumeID] {
        guard pages != old.pages else { return [] }
        return Set(volumePages + old.volumePages).filter { pages[$0] != old.pages[$0] }
            .flatMap { Set((pages[$0]?.keys ?? []) + (old.pages[$0]?.keys ?? [])) }
            .map { VolumeID(truncatingIfNeeded: $0) }.filter { self[$0] != old[$0] }.sorted()
    }

    package func contains(_ id: VolumeID) -> Bool {
        pages[Catalog.page(of: id)]?.position(of: UInt64(id)) != nil
    }

    /// Applies one change atomically.
    @discardableResult
    package mutating func apply(_ change: CatalogChange) -> CatalogOutcome {
        switch change {
        case .put(var row):
            let old = self[row.id]
            guard (old?.revision ?? 0) == row.revision else { return .conflict }
            let added = Catalog.weight(row) - (old.map(Catalog.weight) ?? 0)
            guard added <= 0 || replicaCount + added <= Catalog.replicaLimit,
                old != nil || volumeCount < Catalog.volumeLimit
            else { return .full }
            row.revision &+= 1
            if !storesChoices { row.keepsOneCopy = false }
            guard store(row, as: row.id, replacing: old) else { return .full }
        case .drop(let id, let revision):
            guard let old = self[id], old.revision == revision else { return .conflict }
            store(nil, as: id, replacing: old)
        case .putDirectory(let row):
            guard directories[row.id] != nil || directories.count < Catalog.directoryLimit,
                set(
                    PageContents(directories: [row]).encoded, for: row.id.bits,
                    in: Catalog.page(of: row.id))
            else { return .full }
            directories[row.id] = row
        case .dropDirectory(let id):
            set(nil, for: id.bits, in: Catalog.page(of: id))
            directories[id] = nil
        case .replaceRule(let old, let new): return rules.replace(old, with: new)
        case .replaceSite(let old, let new):
            guard site == old, !old.state.isNewer(than: new.state) else { return .conflict }
            site = new
        case .replaceChoice(let old, let new):
            guard storesChoices, replicationChoice == old else { return .conflict }
            replicationChoice = new
        }
        return .applied
    }

    /// Enables the catalog, or takes it over after `weed raft recover` or `weed raft adopt`.
    ///
    /// A recovered Raft log may lack the latest commits, so the rows may be stale. Rows of volumes
    /// that are deleted, or being created or converted, are dropped. The others restart adoption;
    /// see ``VolumeRow/restartAdoption()``.
    package mutating func enable(authority new: UInt64) {
        guard new != 0, new != authority else { return }
        authority = new
        let before = self
        before.forEachRow { old in
            var row = old
            row.restartAdoption()
            row.revision &+= 1
            let isKept = old.stage == .adopting || old.stage == .established
            store(isKept ? row : nil, as: row.id, replacing: old, isLimited: false)
        }
    }

    /// Returns the nonzero ``authority`` for a cluster's id and recovery number.
    package static func authority(cluster: String, recoveryNumber: UInt64) -> UInt64 {
        max(1, DirectoryID("\(cluster)/\(recoveryNumber)").bits)
    }

    /// Stores or removes a row without checking its revision; returns `false` if there is no room.
    @discardableResult
    private mutating func store(
        _ row: VolumeRow?, as id: VolumeID, replacing old: VolumeRow?, isLimited: Bool = true
    ) -> Bool {
        let bytes = row.map { PageContents(volumes: [$0]).encoded }
        guard set(bytes, for: UInt64(id), in: Catalog.page(of: id), isLimited: isLimited) else {
            return false
        }
        buckets.replace(old, with: row)
        volumeCount += (row == nil ? 0 : 1) - (old == nil ? 0 : 1)
        replicaCount += (row.map(Catalog.weight) ?? 0) - (old.map(Catalog.weight) ?? 0)
        return true
    }

    @discardableResult
    private mutating func set(
        _ row: [UInt8]?, for key: UInt64, in number: UInt64, isLimited: Bool = true
    ) -> Bool {
        let room = isLimited ? max(0, Catalog.byteLimit - byteCount) : .max
        let growth = pages.change(number) { $0.set(row, for: key, room: room) }
        byteCount += growth ?? 0
        let isEmpty = pages[number]?.keys.isEmpty == true
        if isEmpty { pages[number] = nil }
        if number < Catalog.firstDirectoryPage {
            let position = volumePages.position(from: number)
            let isListed = position < volumePages.count && volumePages[position] == number
            if isEmpty, isListed { volumePages.remove(at: position) }
            if !isEmpty, !isListed { volumePages.insert(number, at: position) }
        }
        return growth != nil
    }

    private static func page(of id: VolumeID) -> UInt64 { UInt64(id) >> volumePageBits }

    private static func page(of id: DirectoryID) -> UInt64 { firstDirectoryPage + id.bits % 1024 }

    /// Returns the number of the row's replicas that count towards ``replicaLimit``.
    private static func weight(_ row: VolumeRow) -> Int {
        row.replicas.count { $0.role != .retired }
    }
}

extension Catalog {
    /// The encoded pages by number, for a Raft snapshot; the bytes of rows are shared, not copied.
    package var encodedPages: [UInt64: [UInt8]] {
        var encoded = pages.bytes
        if !rules.isEmpty { encoded[Catalog.rulePage] = PageContents(rules: rules.all).encoded }
        if site != SiteRecord() { encoded[Catalog.sitePage] = PageContents(site: site).encoded }
        return encoded
    }

    /// Restores a catalog from the pages of a snapshot, which `decode` reads by their numbers.
    init(
        authority: UInt64, choice: ReplicationChoice? = nil, pages encoded: [UInt64: [UInt8]],
        decode: (UInt64, [UInt8]) throws(MasterCodingError) -> PageContents
    ) throws(MasterCodingError) {
        self.authority = authority
        replicationChoice = choice
        guard isEnabled || encoded.isEmpty else { throw .contradictory }
        for (number, bytes) in encoded.sorted(by: { $0.key < $1.key }) {
            let contents = try decode(number, bytes)
            for row in contents.volumes {
                guard Catalog.page(of: row.id) == number, !contains(row.id),
                    store(row, as: row.id, replacing: nil, isLimited: false)
                else { throw .invalid(field: "row of volume \(row.id)") }
            }
            for row in contents.directories {
                guard Catalog.page(of: row.id) == number, apply(.putDirectory(row)) == .applied
                else { throw .invalid(field: "row of a directory") }
            }
            for rule in contents.rules {
                guard rules.replace(CollectionRule(name: rule.name.text), with: rule) == .applied
                else { throw .invalid(field: "rule") }
            }
            site = contents.site ?? site
        }
    }
}
