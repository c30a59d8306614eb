package import Model

/// A server's replicas by volume id, in a form that is cheap to copy, change and compare.
///
/// The entries are spread over pages, which copies of the table share until they change them. A
/// comparison skips the shared pages. So each report can carry the complete state, and a receiver
/// that misses reports still finds exactly what has changed.
package struct ReplicaTable: Sendable, Equatable {
    /// A prime spreads ids that follow a regular pattern.
    private static let pageCount = 251

    private final class Version: Sendable {}

    private struct Page {
        var entries: [VolumeID: ListedReplica] = [:]
        /// Pages with the same version have the same entries.
        var version: Version?
        var largestKey: NeedleKey = 0
    }

    private var pages = [Page](repeating: Page(), count: ReplicaTable.pageCount)
    package private(set) var count = 0

    package init() {}

    package subscript(id: VolumeID) -> ListedReplica? {
        get { pages[Int(id) % ReplicaTable.pageCount].entries[id] }
        set {
            let number = Int(id) % ReplicaTable.pageCount
            let old = self[id]
            guard old != newValue else { return }
            pages[number].entries[id] = newValue
            pages[number].version = Version()
            count += (newValue == nil ? 0 : 1) - (old == nil ? 0 : 1)
            let key = newValue?.masterKey ?? 0
            pages[number].largestKey =
                key >= (old?.masterKey ?? 0)
                ? max(key, pages[number].largestKey)
                : pages[number].entries.values.map(\.masterKey).max() ?? 0
        }
    }

    /// All replicas, sorted by id.
    package var all: [ListedReplica] {
        pages.flatMap { $0.entries.keys }.sorted().compactMap { self[$0] }
    }

    /// The largest ``VolumeInfo/maxKey`` that is below ``ServerReport/masterKeyLimit``.
    package var largestMasterKey: NeedleKey { pages.reduce(0) { max($0, $1.largestKey) } }

    /// Returns the new or changed replicas and the removed ones, each sorted by id.
    package func changes(since old: ReplicaTable)
        -> (changed: [ListedReplica], removed: [ListedReplica])
    {
        var ids: [VolumeID] = []
        for (page, before) in zip(pages, old.pages) where page.version !== before.version {
            for (id, entry) in page.entries where before.entries[id] != entry { ids.append(id) }
            ids += before.entries.keys.filter { page.entries[$0] == nil }
        }
        ids.sort()
        return (ids.compactMap { self[$0] }, ids.compactMap { self[$0] == nil ? old[$0] : nil })
    }

    package static func == (one: ReplicaTable, other: ReplicaTable) -> Bool {
        zip(one.pages, other.pages).allSatisfy { $0.entries == $1.entries }
    }
}

extension ListedReplica {
    fileprivate var masterKey: NeedleKey {
        info.maxKey < ServerReport.masterKeyLimit ? info.maxKey : 0
    }
}
