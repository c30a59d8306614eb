/// An array stored in pages, so that growth and copy-on-write never copy all elements.
struct PagedArray<Element>: RandomAccessCollection, MutableCollection {
    private static var pageLength: Int { 256 }

    private var pages: [[Element]] = []
    private(set) var endIndex = 0

    var startIndex: Int { 0 }

    subscript(index: Int) -> Element {
        _read { yield pages[index / Self.pageLength][index % Self.pageLength] }
        _modify { yield &pages[index / Self.pageLength][index % Self.pageLength] }
    }

    mutating func append(_ element: Element) {
        if endIndex.isMultiple(of: Self.pageLength) { pages.append([]) }
        pages[pages.count - 1].append(element)
        endIndex += 1
    }

    mutating func removeLast() -> Element {
        endIndex -= 1
        defer { if endIndex.isMultiple(of: Self.pageLength) { pages.removeLast() } }
        return pages[pages.count - 1].removeLast()
    }
}

extension PagedArray: Sendable where Element: Sendable {}
