/// An array stored in pages, so that growth and copy-on-write never copy all elements.
package struct PagedArray<Element>: RandomAccessCollection, MutableCollection {
    private let pageBits: Int
    private var pages: [[Element]] = []
    package private(set) var endIndex = 0

    /// Creates an empty array; `pageBits` is the base-2 logarithm of the elements per page.
    init(pageBits: Int = 8) { self.pageBits = pageBits }

    package var startIndex: Int { 0 }
    private var mask: Int { (1 &<< pageBits) &- 1 }

    package subscript(index: Int) -> Element {
        _read { yield pages[index &>> pageBits][index & mask] }
        _modify {
            let page = index &>> pageBits
            let offset = index & mask
            yield &pages[page][offset]
        }
    }

    mutating func append(_ element: Element) {
        if endIndex & mask == 0 { pages.append([]) }
        // Only the first page grows gradually, so that a short array stays small.
        if pages.count > 1 { pages[pages.count - 1].reserveCapacity(mask + 1) }
        pages[pages.count - 1].append(element)
        endIndex += 1
    }

    mutating func removeLast() -> Element {
        endIndex -= 1
        defer { if endIndex & mask == 0 { pages.removeLast() } }
        return pages[pages.count - 1].removeLast()
    }
}

extension PagedArray: Sendable where Element: Sendable {}
