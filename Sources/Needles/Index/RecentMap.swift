import Model

/// An insertion-ordered hash map of the entries that are not in the index yet.
///
/// Compared with `Dictionary`, an insert touches one cold cache line instead of three, and the
/// entries are nearly sorted for the next checkpoint. While the keys ascend, as in most passes over
/// a volume, the map needs no hash table at all.
struct RecentMap: Sendable {
    /// One entry per key, in insertion order.
    private(set) var entries: [(key: NeedleKey, entry: IndexEntry)] = []
    /// An open-addressing table of 1-based indexes into `entries`, with 0 for a free slot.
    ///
    /// Its size is a power of two and its load at most 3/4. The unused high bits of a slot hold a
    /// tag from the key's hash, so that probing rarely reads the entries of other keys. It is empty
    /// as long as `entries` is sorted.
    private var slots: [UInt32] = []
    /// The first places of `entries`, sorted by key; only ``first(_:in:)`` builds it, not an insert.
    private var order: [UInt32] = []
    private var expected = 0
    /// Randomizes the hash, because clients choose keys and could otherwise force collisions.
    private static let salt = UInt64.random(in: .min ... .max)

    var count: Int { entries.count }

    /// The entries sorted by key.
    var ascending: [(key: NeedleKey, entry: IndexEntry)] {
        slots.isEmpty ? entries : entries.sorted { $0.key < $1.key }
    }

    /// An empty map that reserves capacity for this map's count on its first insert.
    var successor: RecentMap {
        var map = RecentMap()
        map.expected = count
        return map
    }

    subscript(key: NeedleKey) -> IndexEntry? {
        (slots.isEmpty ? entries.place(of: key) : find(key).place).map { entries[$0].entry }
    }

    mutating func set(_ key: NeedleKey, _ entry: IndexEntry) {
        if entries.isEmpty { entries.reserveCapacity(expected + expected / 8) }
        if slots.isEmpty, entries.isEmpty || entries[count - 1].key < key {
            return entries.append((key, entry))
        }
        if 4 * count >= 3 * slots.count { grow() }
        let (slot, tag, place) = find(key)
        if let place {
            entries[place].entry = entry
        } else {
            entries.append((key, entry))
            slots[slot] = tag | UInt32(count)
        }
    }

    /// Returns up to `limit` entries of a range in key order.
    mutating func first(_ limit: Int, in keys: ClosedRange<NeedleKey>) -> [KeyedEntry] {
        guard !slots.isEmpty else {
            let start = entries.partitionPoint { $0.key >= keys.lowerBound }
            return Array(entries[start...].prefix(limit).prefix { $0.key <= keys.upperBound })
        }
        // Searching a few unsorted entries is cheaper than moving all of `order` for each.
        if count - order.count > 64 { extendOrder() }
        let start = order.partitionPoint { entries[Int($0)].key >= keys.lowerBound }
        let sorted = order[start...].prefix(limit)
            .prefix { entries[Int($0)].key <= keys.upperBound }.map { entries[Int($0)] }
        let others = entries[order.count...].filter { keys.contains($0.key) }
        return sorted.overlaid(with: others.sorted { $0.key < $1.key }, limit: limit)
    }

    private mutating func extendOrder() {
        var added = (order.count..<count).map { (key: entries[$0].key, place: UInt32($0)) }
        added.sort { $0.key < $1.key }
        var merged: [UInt32] = []
        merged.reserveCapacity(count)
        var rest = order[...]
        for (key, place) in added {
            if let next = rest.first, entries[Int(next)].key < key {
                let end = rest.partitionPoint { entries[Int($0)].key > key }
                merged += rest[..<end]
                rest = rest[end...]
            }
            merged.append(place)
        }
        merged += rest
        order = merged
    }

    /// Returns the slot that holds `key`, or the free slot where it would be inserted.
    private func find(_ key: NeedleKey) -> (slot: Int, tag: UInt32, place: Int?) {
        var hash = key ^ RecentMap.salt
        for _ in 0..<2 {
            let product = hash.multipliedFullWidth(by: 0x9e37_79b9_7f4a_7c15)
            hash = product.high ^ product.low
        }
        let mask = UInt32(slots.count - 1)
        let tag = UInt32(truncatingIfNeeded: hash) & ~mask
        var slot = Int(UInt32(truncatingIfNeeded: hash) & mask)
        while slots[slot] > 0 {
            let place = Int(slots[slot] & mask) - 1
            if slots[slot] & ~mask == tag, entries[place].key == key { return (slot, tag, place) }
            slot = (slot + 1) & Int(mask)
        }
        return (slot, tag, nil)
    }

    private mutating func grow() {
        var size = max(8, 4 * slots.count)
        while 3 * size <= 4 * max(expected, count) { size *= 2 }
        slots = Array(repeating: 0, count: size)
        for place in entries.indices {
            let (slot, tag, _) = find(entries[place].key)
            slots[slot] = tag | UInt32(place + 1)
        }
    }
}
