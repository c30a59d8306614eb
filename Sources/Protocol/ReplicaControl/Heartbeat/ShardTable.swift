package import Model

/// A server's shards, in a form that is cheap to copy, change and compare.
///
/// As in ``ReplicaTable``, copies share their unchanged pages, which a comparison skips.
package struct ShardTable: Sendable, Equatable {
    private static let pageCount = 251

    private final class Version: Sendable {}

    private struct Page {
        var entries: [ShardID: ShardStatus] = [:]
        /// Pages with the same version have the same entries.
        var version: Version?
    }

    /// Only the pages that were ever used, so that a server without shards compares nothing.
    private var pages: [Int: Page] = [:]
    package private(set) var count = 0

    package init() {}

    package subscript(id: ShardID) -> ShardStatus? {
        get { pages[Int(id.volume) % ShardTable.pageCount]?.entries[id] }
        set {
            let number = Int(id.volume) % ShardTable.pageCount
            let old = self[id]
            guard old != newValue else { return }
            pages[number, default: Page()].entries[id] = newValue
            pages[number]?.version = Version()
            count += (newValue == nil ? 0 : 1) - (old == nil ? 0 : 1)
        }
    }

    /// All shards, sorted by id.
    package var all: [ShardStatus] {
        pages.values.flatMap(\.entries.values).sorted { $0.id < $1.id }
    }

    /// Returns the shards of all encodings of a volume, sorted by id.
    package func shards(of volume: VolumeID) -> [ShardStatus] {
        let entries = pages[Int(volume) % ShardTable.pageCount]?.entries ?? [:]
        return entries.values.filter { $0.id.volume == volume }.sorted { $0.id < $1.id }
    }

    /// Returns the new or changed shards and the removed ones, each sorted by id.
    package func changes(since old: ShardTable) -> (changed: [ShardStatus], removed: [ShardID]) {
        var ids: [ShardID] = []
        for (number, page) in pages where page.version !== old.pages[number]?.version {
            for (id, entry) in page.entries where old[id] != entry { ids.append(id) }
        }
        for (number, page) in old.pages where page.version !== pages[number]?.version {
            ids += page.entries.keys.filter { self[$0] == nil }
        }
        ids.sort()
        return (ids.compactMap { self[$0] }, ids.filter { self[$0] == nil })
    }

    /// Visits the shards of a table without copying all of them; each volume's are consecutive.
    package struct Iterator: IteratorProtocol, Sendable {
        fileprivate let table: ShardTable
        fileprivate var numbers: [Int]
        fileprivate var page: [ShardStatus] = []

        package mutating func next() -> ShardStatus? {
            while page.isEmpty, let number = numbers.popLast() {
                page = table.pages[number]?.entries.values.sorted { $0.id > $1.id } ?? []
            }
            return page.popLast()
        }
    }

    package func makeIterator() -> Iterator {
        Iterator(table: self, numbers: pages.keys.sorted(by: >))
    }

    package static func == (one: ShardTable, other: ShardTable) -> Bool {
        one.count == other.count && one.changes(since: other).changed.isEmpty
    }
}
