/// The catalog's pages of rows (``RowPage``) by number, in groups of 256.
///
/// The leader keeps a copy of the catalog, so every commit triggers copy-on-write. With groups, a
/// commit copies one group and the list of groups instead of the whole table.
struct PageTable: Sendable, Hashable {
    private var groups: [UInt64: [UInt64: RowPage]] = [:]

    subscript(number: UInt64) -> RowPage? {
        get { groups[number >> 8]?[number] }
        set {
            groups[number >> 8, default: [:]][number] = newValue
            if groups[number >> 8]?.isEmpty == true { groups[number >> 8] = nil }
        }
    }

    /// Modifies a page in place, creating it if necessary.
    mutating func change<R>(_ number: UInt64, _ body: (inout RowPage) -> R) -> R {
        body(&groups[number >> 8, default: [:]][number, default: RowPage()])
    }

    var bytes: [UInt64: [UInt8]] {
        Dictionary(uniqueKeysWithValues: groups.values.joined().map { ($0.key, $0.value.bytes) })
    }
}
