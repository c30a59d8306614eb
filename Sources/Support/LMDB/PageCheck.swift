/// Checks the structure of every page, because LMDB trusts pages and can crash on one flipped bit.
///
/// A tree record (`MDB_db`) describes one B-tree. Its fields, with sizes in bytes, are: pad (4),
/// flags (2), depth (2), branch page count (8), leaf page count (8), overflow page count (8), entry
/// count (8) and root page (8).
///
/// A node is one entry of a page: data size (4), flags (2), key size (2), key and data. In a branch
/// node, the first six bytes are the child's page number. Nodes have even lengths and fill a page
/// from its end without gaps.
extension FileCheck {
    private enum Kind {
        /// The lists of free pages, keyed by transaction.
        case free
        /// The unnamed table, which also holds the tree records of named tables.
        case main
        /// A named table.
        case table
    }

    /// The range of keys allowed in a subtree.
    private struct Range {
        var from: [UInt8] = []
        var to: [UInt8]?
    }

    private struct Node {
        var flags: UInt16
        var key: [UInt8]
        /// The offset of the data in the page.
        var start: Int
        /// The size of the data, even if it is stored in overflow pages.
        var bytes: Int
        /// The child of a branch.
        var child: UInt64
    }

    /// Checks all pages reachable from the `free` and `main` tree records of a meta page.
    mutating func checkPages(
        free: [UInt8], main: [UInt8], lastPage: UInt64
    ) throws(LMDBError) {
        self.lastPage = lastPage
        taken = [0, 1]
        try check(free, .free, on: 0)
        try check(main, .main, on: 0)
    }

    /// Checks a meta page's transaction number against the last key of its free-page tree.
    ///
    /// The two must match, because every transaction after the first frees pages, and lists them
    /// under its own number.
    func checkTransaction(_ number: UInt64, free: [UInt8]) throws(LMDBError) {
        var page = free.load64(40)
        var depth = Int(free.load16(6))
        guard number > 1 else { return }
        guard page != FileCheck.noPage, depth <= FileCheck.maxDepth else {
            throw damage(number & 1, "transaction \(number) freed nothing")
        }
        while true {
            let nodes = try nodes(of: try whole(page), page, isLeaf: depth == 1)
            guard let last = nodes.last, depth > 0 else { throw damage(page, "an empty tree") }
            guard depth > 1 else {
                guard last.key.count == 8, last.key.load64(0) == number else {
                    throw damage(number & 1, "its transaction is not \(number)")
                }
                return
            }
            page = last.child
            depth -= 1
        }
    }

    private mutating func check(
        _ tree: [UInt8], _ kind: Kind, on page: UInt64
    ) throws(LMDBError) {
        let flags = tree.load16(4)
        let depth = Int(tree.load16(6))
        let entries = tree.load64(32)
        let root = tree.load64(40)
        // Only the free-page tree has integer keys (0x08). The high byte holds environment flags.
        guard flags & 0xFF == (kind == .free ? 0x08 : 0) else {
            throw damage(page, "a tree with flags \(flags)")
        }
        guard root != FileCheck.noPage else {
            guard entries == 0, depth == 0 else { throw damage(page, "a tree without its root") }
            return
        }
        let found = try check(root, depth, Range(), kind)
        guard found == entries else {
            throw damage(root, "a tree of \(found) entries, expected \(entries)")
        }
    }

    /// Checks a subtree and returns its number of entries.
    private mutating func check(
        _ number: UInt64, _ depth: Int, _ range: Range, _ kind: Kind
    ) throws(LMDBError) -> UInt64 {
        guard (1...FileCheck.maxDepth).contains(depth) else {
            throw damage(number, "a tree of another depth")
        }
        try take(number, 1)
        let page = try whole(number)
        let isLeaf = depth == 1
        guard page.load16(10) == (isLeaf ? 0x02 : 0x01) else {
            throw damage(number, "flags \(page.load16(10))")
        }
        let nodes = try nodes(of: page, number, isLeaf: isLeaf)
        var entries: UInt64 = 0
        var last: [UInt8]?
        for (index, node) in nodes.enumerated() {
            // LMDB ignores the first key of a branch page.
            let isBound = isLeaf || index > 0
            if isBound {
                guard last.map({ FileCheck.isBefore($0, node.key, kind) }) ?? true,
                    !FileCheck.isBefore(node.key, range.from, kind),
                    range.to.map({ FileCheck.isBefore(node.key, $0, kind) }) ?? true
                else { throw damage(number, "keys out of order") }
                last = node.key
            }
            if isLeaf {
                entries += 1
                try check(node, page, number, kind)
            } else {
                let next = index + 1 < nodes.count ? nodes[index + 1].key : range.to
                let below = Range(from: isBound ? node.key : range.from, to: next)
                entries += try check(node.child, depth - 1, below, kind)
            }
        }
        return entries
    }

    private func nodes(
        of page: [UInt8], _ number: UInt64, isLeaf: Bool
    ) throws(LMDBError) -> [Node] {
        let lower = Int(page.load16(12))
        let upper = Int(page.load16(14))
        guard lower > FileCheck.headerBytes, lower.isMultiple(of: 2), lower <= upper,
            upper < page.count
        else { throw damage(number, "bounds \(lower) and \(upper)") }
        var nodes: [Node] = []
        var used = 0
        for place in stride(from: FileCheck.headerBytes, to: lower, by: 2) {
            let at = Int(page.load16(place))
            guard at >= upper, at + 8 <= page.count else { throw damage(number, "a node at \(at)") }
            let flags = page.load16(at + 4)
            let keyBytes = Int(page.load16(at + 6))
            let bytes = isLeaf ? Int(page.load32(at)) : 0
            let start = at + 8 + keyBytes
            let end = start + (isLeaf && flags == 0x01 ? 8 : bytes)
            guard end <= page.count else { throw damage(number, "a node of \(end - at) bytes") }
            used += (end - at + 1) & ~1
            nodes.append(
                Node(
                    flags: flags, key: Array(page[at + 8..<start]), start: start, bytes: bytes,
                    child: UInt64(page.load32(at)) | UInt64(flags) << 32))
        }
        guard used == page.count - upper else { throw damage(number, "nodes of \(used) bytes") }
        return nodes
    }

    private mutating func check(
        _ node: Node, _ page: [UInt8], _ number: UInt64, _ kind: Kind
    ) throws(LMDBError) {
        switch node.flags {
        case 0:
            guard kind == .free else { return }
            try checkFree(Array(page[node.start..<node.start + node.bytes]), number)
        case 0x01:
            let first = page.load64(node.start)
            let needed = (FileCheck.headerBytes - 1 + node.bytes) / Int(pageSize) + 1
            guard first <= lastPage else { throw damage(first, "beyond the last page") }
            let header = try read(at: first * pageSize, count: FileCheck.headerBytes)
            guard header.count == FileCheck.headerBytes,
                header.load64(0) == first, header.load16(10) == 0x04,
                Int(header.load32(12)) >= needed
            else { throw damage(first, "no data of \(node.bytes) bytes for page \(number)") }
            try take(first, UInt64(header.load32(12)))
            guard kind == .free else { return }
            let start = first * pageSize + UInt64(FileCheck.headerBytes)
            try checkFree(try read(at: start, count: node.bytes), first)
        case 0x02 where kind == .main && node.bytes == 48:
            try check(Array(page[node.start..<node.start + 48]), .table, on: number)
        default: throw damage(number, "a node with flags \(node.flags)")
        }
    }

    /// Checks a list of free pages, which is stored as a count followed by the page numbers.
    private mutating func checkFree(_ list: [UInt8], _ number: UInt64) throws(LMDBError) {
        guard list.count >= 8, list.load64(0) <= UInt64(list.count / 8 - 1) else {
            throw damage(number, "a truncated free list")
        }
        for index in 0..<Int(list.load64(0)) { try take(list.load64(8 + 8 * index), 1) }
    }

    /// Marks pages as visited; throws if a page is out of range or referenced twice.
    private mutating func take(_ first: UInt64, _ count: UInt64) throws(LMDBError) {
        guard first <= lastPage, count <= lastPage + 1 - first else {
            throw damage(first, "beyond the last page, \(lastPage)")
        }
        for page in first..<first + count where !taken.insert(page).inserted {
            throw damage(page, "used twice")
        }
    }

    private func whole(_ number: UInt64) throws(LMDBError) -> [UInt8] {
        let (start, overflow) = number.multipliedReportingOverflow(by: pageSize)
        guard !overflow, start < 1 << 62 else { throw damage(number, "no such page") }
        let page = try read(at: start, count: Int(pageSize))
        guard page.count == Int(pageSize) else {
            throw .truncated(
                path: path, expected: start + pageSize, found: start + UInt64(page.count))
        }
        guard page.load64(0) == number else {
            throw damage(number, "its header has page number \(page.load64(0))")
        }
        return page
    }

    private static func isBefore(_ one: [UInt8], _ other: [UInt8], _ kind: Kind) -> Bool {
        if kind == .free, one.count == 8, other.count == 8 {
            return one.load64(0) < other.load64(0)
        }
        return one.lexicographicallyPrecedes(other)
    }

    private func damage(_ page: UInt64, _ reason: String) -> LMDBError {
        .invalid(.init(call: "page \(page)", path: path), reason: "damaged: \(reason)")
    }
}
