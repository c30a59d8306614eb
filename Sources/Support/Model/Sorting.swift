extension Sequence {
    /// Returns the elements sorted with a stable sort.
    ///
    /// This shadows the standard library's method wherever `Model` is imported, so that all callers
    /// share one compiled sort. The standard sort is specialized at each call site, which would
    /// cost a sixth of the master's build time.
    @inlinable
    public func sorted(by isBefore: (Element, Element) -> Bool) -> [Element] {
        let elements = Array(self)
        return sortedIndices(count: elements.count) { isBefore(elements[$0], elements[$1]) }
            .map { elements[$0] }
    }
}

@usableFromInline @inline(never)
func sortedIndices(count: Int, by isBefore: (Int, Int) -> Bool) -> [Int] {
    var indices = Array(0..<count)
    indices.sort(by: isBefore)
    return indices
}
