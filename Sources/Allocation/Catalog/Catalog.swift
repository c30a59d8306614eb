package import Model
internal import ReplicaControl

/// One write of the catalog.
package enum CatalogChange: Sendable, Hashable {
    /// Stores a row with the next revision, if the stored one still has this row's revision.
    case put(VolumeRow)
    /// Removes a row, if it still has this revision.
    case drop(VolumeID, revision: UInt64)
    case putDirectory(DirectoryRow)
    case dropDirectory(PlaceID)
}

/// What came of a ``CatalogChange``.
package enum CatalogOutcome: UInt8, Sendable, Hashable {
    case applied
    /// The row has another revision.
    case conflict
    /// The catalog has reached a limit.
    case full
}

/// Every volume with its replicas, and every data directory. Nothing is ever evicted.
package struct Catalog: Sendable, Hashable {
    /// Replicas that may exist, in all; retired ones do not count.
    package static let replicaLimit = 1 << 21
    /// Rows of volumes, deleted ones included.
    package static let volumeLimit = 1 << 22
    package static let directoryLimit = 1 << 19
    /// Rows lie in pages of 2^10 ids, so that a write after a copy of the catalog copies one page.
    static let pageBits: VolumeID = 10

    /// Stands for the cluster's id and epoch under which memberships were committed; 0 while the catalog is off.
    package private(set) var authority: UInt64 = 0
    package private(set) var directories: [PlaceID: DirectoryRow] = [:]
    package private(set) var volumeCount = 0
    package private(set) var replicaCount = 0
    private(set) var pages: [VolumeID: [VolumeID: VolumeRow]] = [:]

    package init() {}

    /// Whether Raft holds it; until then each leader keeps one in memory.
    package var isEnabled: Bool { authority != 0 }

    package subscript(id: VolumeID) -> VolumeRow? { pages[id >> Catalog.pageBits]?[id] }

    /// Up to `limit` rows with ids from `first` on, ascending.
    package func rows(from first: VolumeID = 0, limit: Int = .max) -> [VolumeRow] {
        var rows: [VolumeRow] = []
        for number in pages.keys.filter({ $0 >= first >> Catalog.pageBits }).sorted() {
            guard rows.count < limit, let page = pages[number] else { break }
            rows += page.keys.filter { $0 >= first }.sorted().prefix(limit - rows.count)
                .compactMap { page[$0] }
        }
        return rows
    }

    /// Makes one write, or leaves the catalog as it was.
    @discardableResult
    package mutating func apply(_ change: CatalogChange) -> CatalogOutcome {
        switch change {
        case .put(var row):
            let old = self[row.id]
            guard old?.revision ?? 0 == row.revision else { return .conflict }
            let added = Catalog.weight(row) - (old.map(Catalog.weight) ?? 0)
            guard added <= 0 || replicaCount + added <= Catalog.replicaLimit,
                old != nil || volumeCount < Catalog.volumeLimit
            else { return .full }
            row.revision += 1
            store(row, as: row.id)
        case .drop(let id, let revision):
            guard self[id]?.revision == revision else { return .conflict }
            store(nil, as: id)
        case .putDirectory(let row):
            guard directories[row.id] != nil || directories.count < Catalog.directoryLimit else {
                return .full
            }
            directories[row.id] = row
        case .dropDirectory(let id): directories[id] = nil
        }
        return .applied
    }

    /// Turns the catalog on, or takes it over for masters that were recovered or adopted.
    ///
    /// Their log may lack the last commits. So pending deletions and all roles but membership are void, and
    /// every volume is adopted again; the former members are what the adoption waits for.
    package mutating func enable(authority new: UInt64) {
        guard new != 0, new != authority else { return }
        authority = new
        for var row in rows() {
            guard row.stage == .adopting || row.stage == .established else {
                store(nil, as: row.id)
                continue
            }
            row.restartAdoption()
            row.revision += 1
            store(row, as: row.id)
        }
    }

    /// Sets a row as it is.
    mutating func store(_ row: VolumeRow?, as id: VolumeID) {
        let number = id >> Catalog.pageBits
        let old = pages[number]?[id]
        volumeCount += (row == nil ? 0 : 1) - (old == nil ? 0 : 1)
        replicaCount += (row.map(Catalog.weight) ?? 0) - (old.map(Catalog.weight) ?? 0)
        pages[number, default: [:]][id] = row
        if pages[number]?.isEmpty == true { pages[number] = nil }
    }

    private static func weight(_ row: VolumeRow) -> Int {
        row.replicas.count { $0.role != .retired }
    }
}

extension VolumeRow {
    /// Forgets what may be out of date, so that the replicas are compared before any is trusted.
    package mutating func restartAdoption() {
        replicas.removeAll { $0.role != .member && $0.role != .retired }
        (stage, mode, isResizing, hasDiverged) = (.adopting, .compatibility, false, false)
    }
}
