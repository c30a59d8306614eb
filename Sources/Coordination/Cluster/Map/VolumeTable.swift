/// A dictionary keyed by volume id that avoids long pauses when it grows or is copied.
///
/// Values are stored in pages of 64 ids. Growth rehashes only the pages, and copy-on-write copies
/// only one page and the page table.
@usableFromInline
package struct VolumeTable<Value: Sendable>: Sendable {
    @usableFromInline
    struct Page: Sendable {
        /// A bit for each id that has a value.
        @usableFromInline var present: UInt64 = 0
        /// The values that are present, in id order.
        @usableFromInline var values: [Value] = []

        @inlinable init() {}

        @inlinable func position(_ bit: UInt64) -> Int { (present & (bit - 1)).nonzeroBitCount }

        /// Sets or removes a value, and returns the change in the number of values.
        @inlinable mutating func set(_ value: Value?, at bit: UInt64) -> Int {
            let position = position(bit)
            let before = values.count
            if present & bit == 0 {
                if let value { values.insert(value, at: position) }
            } else if let value {
                values[position] = value
            } else {
                values.remove(at: position)
            }
            if values.count != before { present ^= bit }
            return values.count - before
        }
    }

    @usableFromInline var pages: [UInt32: Page] = [:]
    @usableFromInline var total = 0

    @inlinable package init() {}

    @inlinable package var count: Int { total }
    @inlinable package var isEmpty: Bool { total == 0 }

    @inlinable package subscript(id: UInt32) -> Value? {
        get {
            let bit: UInt64 = 1 << UInt64(id & 63)
            guard let page = pages[id >> 6], page.present & bit != 0 else { return nil }
            return page.values[page.position(bit)]
        }
        set {
            guard newValue != nil || pages[id >> 6] != nil else { return }
            total += pages[id >> 6, default: Page()].set(newValue, at: 1 << UInt64(id & 63))
            if newValue == nil, pages[id >> 6]?.present == 0 { pages[id >> 6] = nil }
        }
    }

    @inlinable package subscript(id: UInt32, default fallback: @autoclosure () -> Value) -> Value {
        get { self[id] ?? fallback() }
        set { self[id] = newValue }
    }

    /// The ids in ascending order.
    @inlinable package var keys: [UInt32] {
        var keys: [UInt32] = []
        keys.reserveCapacity(total)
        for number in pages.keys.sorted() {
            var rest = pages[number]?.present ?? 0
            while rest != 0 {
                keys.append(number << 6 | UInt32(rest.trailingZeroBitCount))
                rest &= rest - 1
            }
        }
        return keys
    }

    /// The values, in no particular order.
    @inlinable package var values: FlattenSequence<[[Value]]> {
        pages.values.map(\.values).joined()
    }
}
