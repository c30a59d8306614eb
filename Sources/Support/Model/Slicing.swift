extension BidirectionalCollection {
    /// Returns the collection without the elements at both ends that satisfy `isPadding`.
    @inlinable
    package func trimming(while isPadding: (Element) -> Bool) -> SubSequence {
        var rest = drop(while: isPadding)
        while let last = rest.last, isPadding(last) { rest.removeLast() }
        return rest
    }
}

extension Collection {
    /// Splits the collection into slices of `size` elements, of which the last may have fewer.
    @inlinable
    package func batches(of size: Int) -> [SubSequence] {
        precondition(size > 0, "a batch must have room for an element")
        var batches: [SubSequence] = []
        var rest = self[...]
        while !rest.isEmpty {
            batches.append(rest.prefix(size))
            rest = rest.dropFirst(size)
        }
        return batches
    }
}
