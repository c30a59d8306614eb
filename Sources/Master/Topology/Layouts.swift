import Model

/// Every ``Layout`` (a group of volumes with equal settings), addressed by index.
///
/// The index of a layout is reused once the layout has no volumes.
package struct Layouts: RandomAccessCollection, MutableCollection {
    private var all: [Layout] = []
    private var indexes: [LayoutKey: Int] = [:]
    /// Caches the last result of ``find(_:)``, since most assigns use the same layout.
    private var lastUsed: Int?
    private var unused: [Int] = []

    package var startIndex: Int { 0 }
    package var endIndex: Int { all.count }

    // The accessors yield in place: copying a layout costs as much as the rest of an assign.
    package subscript(index: Int) -> Layout {
        _read { yield all[index] }
        _modify { yield &all[index] }
    }

    /// The layouts that have volumes, in display order.
    var shown: [Layout] { indexes.values.map { all[$0] }.sorted { $0.key.isBefore($1.key) } }

    mutating func find(_ key: LayoutKey) -> Int? {
        if let lastUsed, all[lastUsed].key == key { return lastUsed }
        lastUsed = indexes[key]
        return lastUsed
    }

    /// Adds a volume to the layout for `key`, and returns the layout's index.
    ///
    /// The layout is created if it does not exist.
    mutating func add(_ id: VolumeID, to key: LayoutKey) -> Int {
        let index = indexes[key] ?? unused.popLast() ?? all.count
        if index == all.count {
            all.append(Layout(key: key))
        } else if all[index].volumeCount == 0 {
            all[index] = Layout(key: key)
        }
        indexes[key] = index
        all[index].add(id)
        return index
    }

    mutating func remove(_ id: VolumeID, from index: Int) {
        all[index].remove(id)
        guard all[index].volumeCount == 0 else { return }
        let key = all[index].key
        indexes[key] = nil
        // Reset the layout's counters, or the leader would create volumes to refill it.
        all[index] = Layout(key: key)
        lastUsed = nil
        unused.append(index)
    }
}
