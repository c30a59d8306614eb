extension Sequence {
    /// The elements in order; equal ones stay in theirs.
    ///
    /// Takes the place of the standard library's method wherever this module is imported. That one has
    /// its whole algorithm compiled anew for each call, which is a sixth of the time to build the master.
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
