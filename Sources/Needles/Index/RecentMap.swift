internal import Model

/// Entries that are not in the index yet, in the order in which their keys first came.
///
/// Beside a dictionary: a new key touches one cold line of the processor's cache and not three, and a
/// checkpoint finds the entries nearly sorted.
struct RecentMap: Sendable {
    /// One for each key.
    private(set) var entries: [(key: NeedleKey, entry: IndexEntry)] = []
    /// Open addressing: places in `entries` counted from 1, 0 for none; a power of two, at most three quarters
    /// in use.
    ///
    /// The bits that no place needs hold a tag from the key's hash, so that other keys' entries stay untouched.
    private var slots: [UInt32] = []
    private var expected = 0
    /// Clients choose keys, and must not be able to choose slots.
    private static let salt = UInt64.random(in: .min ... .max)

    var count: Int { entries.count }

    /// The entries in the order of an index.
    var ascending: [(key: NeedleKey, entry: IndexEntry)] { entries.sorted { $0.key < $1.key } }

    /// An empty map that takes room for as many entries at once, when the first comes.
    var successor: RecentMap {
        var map = RecentMap()
        map.expected = count
        return map
    }

    subscript(key: NeedleKey) -> IndexEntry? {
        slots.isEmpty ? nil : find(key).place.map { entries[$0].entry }
    }

    /// Adds or replaces the entry of a key.
    mutating func set(_ key: NeedleKey, _ entry: IndexEntry) {
        if 4 * count >= 3 * slots.count { grow() }
        let (slot, tag, place) = find(key)
        if let place {
            entries[place].entry = entry
        } else {
            entries.append((key, entry))
            slots[slot] = tag | UInt32(count)
        }
    }

    /// The slot that has the key, or the free one that would get it.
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
        while 3 * size < 4 * expected { size *= 2 }
        slots = Array(repeating: 0, count: size)
        entries.reserveCapacity(expected + expected / 8)
        for place in entries.indices {
            let (slot, tag, _) = find(entries[place].key)
            slots[slot] = tag | UInt32(place + 1)
        }
    }
}
