import Model

/// An array that stays in ascending order, and may have equal elements.
package struct SortedList<Element: Comparable & Sendable>: Sendable {
    package private(set) var elements: [Element] = []

    package init() {}

    package mutating func insert(_ element: Element) {
        elements.insert(element, at: count(through: element))
    }

    /// Removes one occurrence of `element`, which must be in the list.
    package mutating func remove(_ element: Element) {
        let removed = elements.remove(at: count(through: element) - 1)
        precondition(removed == element, "the element to remove is not in the sorted list")
    }

    /// Returns the number of elements that are not greater than `bound`.
    package func count(through bound: Element) -> Int {
        elements.partitionPoint { $0 > bound }
    }
}
