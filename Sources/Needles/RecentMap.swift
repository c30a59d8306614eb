internal import Model

/// Entries that are not in the index yet, in the order in which their keys first came.
///
/// Beside a dictionary: a new key touches one cold line of the processor's cache and not three, and a
/// checkpoint finds the entries nearly sorted.
struct RecentMap: Sendable {
    /// One for each key.
    private(set) var entries: [(key: NeedleKey, entry: IndexEntry)] = []
    /// Open addressing: places in `entries` counted from 1, 0 for none; a power of two, at most half in use.
    private var slots: [UInt32] = []
    /// Clients choose keys, and must not be able to choose slots.
    private static let salt = UInt64.random(in: .min ... .max)

    var count: Int { entries.count }

    /// The entries in the order of an index.
    var ascending: [(key: NeedleKey, entry: IndexEntry)] { entries.sorted { $0.key < $1.key } }

    subscript(key: NeedleKey) -> IndexEntry? {
        guard !slots.isEmpty else { return nil }
        let place = Int(slots[slot(of: key)])
        return place > 0 ? entries[place - 1].entry : nil
    }

    /// Adds or replaces the entry of a key.
    mutating func set(_ key: NeedleKey, _ entry: IndexEntry) {
        if 2 * count >= slots.count { grow() }
        let slot = slot(of: key)
        if slots[slot] > 0 {
            entries[Int(slots[slot]) - 1].entry = entry
        } else {
            entries.append((key, entry))
            slots[slot] = UInt32(count)
        }
    }

    /// The slot that has the key, or the free one that would get it.
    private func slot(of key: NeedleKey) -> Int {
        var hash = key ^ RecentMap.salt
        for _ in 0..<2 {
            let product = hash.multipliedFullWidth(by: 0x9e37_79b9_7f4a_7c15)
            hash = product.high ^ product.low
        }
        let mask = slots.count - 1
        var slot = Int(truncatingIfNeeded: hash) & mask
        while slots[slot] > 0, entries[Int(slots[slot]) - 1].key != key { slot = (slot + 1) & mask }
        return slot
    }

    private mutating func grow() {
        slots = Array(repeating: 0, count: max(16, 4 * slots.count))
        for place in entries.indices { slots[slot(of: entries[place].key)] = UInt32(place + 1) }
    }
}
