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

extension RandomAccessCollection where Index == Int {
    /// Returns the first index whose element is in the second part, by a binary search.
    @inlinable
    package func partitionPoint(_ isInSecondPart: (Element) -> Bool) -> Int {
        var low = startIndex
        var high = endIndex
        while low < high {
            let middle = (low + high) / 2
            if isInSecondPart(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
