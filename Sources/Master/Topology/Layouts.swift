import Model

/// The layouts by index; the index of one without volumes is used again.
struct Layouts: RandomAccessCollection, MutableCollection {
    private var all: [Layout] = []
    private var indexes: [LayoutKey: Int] = [:]
    /// The layout that files were last wanted for: most of them want the same.
    private var lastUsed: Int?
    private var unused: [Int] = []

    var startIndex: Int { 0 }
    var endIndex: Int { all.count }

    // In place: a layout costs as much to copy as the rest of an assign.
    subscript(index: Int) -> Layout {
        _read { yield all[index] }
        _modify { yield &all[index] }
    }

    /// The layouts that have volumes, in the order shown.
    var shown: [Layout] { indexes.values.map { all[$0] }.sorted { $0.key.isBefore($1.key) } }

    mutating func find(_ key: LayoutKey) -> Int? {
        if let lastUsed, all[lastUsed].key == key { return lastUsed }
        lastUsed = indexes[key]
        return lastUsed
    }

    /// Puts a volume into a layout, and returns that one's index.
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
        // Growth is not to replace the volumes that it once had.
        all[index] = Layout(key: key)
        lastUsed = nil
        unused.append(index)
    }
}
