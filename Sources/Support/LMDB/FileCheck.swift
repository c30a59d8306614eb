import Glibc

/// Validates an LMDB file before LMDB maps it.
///
/// LMDB would open a truncated file, and the process would get SIGBUS at the first missing page.
///
/// The layout is that of LMDB 0.9.24 on 64-bit machines, in native byte order, with sizes in bytes:
///
/// - Every page starts with its number (8), pad (2), flags (2), and the lower and upper bound of
///   its free space (2 each). An overflow page has a page count (4) in place of the bounds.
/// - Pages 0 and 1 are meta pages. They continue with magic (4), version (4), address (8), map size
///   (8), free-page tree (48), main tree (48), last page (8) and transaction number (8).
struct FileCheck: ~Copyable {
    static let headerBytes = 16
    private static let metaBytes = 136
    private static let magic: UInt32 = 0xBEEF_C0DE
    private static let dataVersion: UInt32 = 1
    static let noPage = UInt64.max
    /// LMDB's limit on the depth of a tree (`CURSOR_STACK`).
    static let maxDepth = 32
    /// The maximum attempts to read a consistent pair of meta pages while another process writes.
    private static let metaTries = 100

    private struct Meta: Equatable {
        /// The `MDB_db` records of the free-page tree and the main tree.
        var free, main: [UInt8]
        var pageSize: UInt64
        var freeRoot, mainRoot: UInt64
        var lastPage: UInt64
        var transaction: UInt64
    }

    let path: String
    private let descriptor: CInt
    private var fileSize: UInt64 = 0
    private(set) var pageSize: UInt64 = 4096
    private var pagesLeft: UInt64 = 0
    /// The state of the full page check: the last page number and the pages visited.
    var lastPage: UInt64 = 0
    var taken: Set<UInt64> = []

    /// Validates the file, and returns `false` if it is missing or empty.
    ///
    /// With `allPages`, checks the structure of every page in addition to the meta pages and the
    /// length.
    static func verify(_ path: String, allPages: Bool = false) throws(LMDBError) -> Bool {
        let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
        if descriptor < 0, errno == ENOENT { return false }
        guard descriptor >= 0 else { throw LMDBError(code: errno, call: "open", path: path) }
        var check = FileCheck(path: path, descriptor: descriptor)
        return try check.run(allPages: allPages)
    }

    private init(path: String, descriptor: CInt) {
        self.path = path
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    private mutating func run(allPages: Bool) throws(LMDBError) -> Bool {
        guard try length() > 0 else { return false }
        let metas = try metas()
        let newest = metas.newest
        // Read the length last, because a writer extends the file before it publishes a meta page.
        fileSize = try length()
        let (needed, overflow) = (newest.lastPage &+ 1).multipliedReportingOverflow(by: pageSize)
        guard !overflow, newest.lastPage >= 1 else {
            throw invalid("last page \(newest.lastPage) is impossible")
        }
        if fileSize < needed { try checkLength(newest, needed) }
        guard allPages else { return true }
        do throws(LMDBError) {
            // A corrupt transaction number can look plausible, so compare it with the free list.
            for meta in [newest, metas.other] {
                try checkTransaction(meta.transaction, free: meta.free)
            }
            try checkPages(free: newest.free, main: newest.main, lastPage: newest.lastPage)
        } catch {
            // A writer that has committed meanwhile may have reused pages, and checked them when it began.
            guard try self.metas().newest.transaction > newest.transaction else { throw error }
        }
        return true
    }

    /// Checks a file that ends before its last allocated page.
    private mutating func checkLength(_ newest: Meta, _ needed: UInt64) throws(LMDBError) {
        // Pages allocated and freed within one transaction are never written, so a short file is
        // valid if it contains every page that the trees refer to.
        pagesLeft = newest.lastPage + 1
        var isWhole = try holdsTree(newest.freeRoot, depth: 0)
        if isWhole { isWhole = try holdsTree(newest.mainRoot, depth: 0) }
        guard isWhole else {
            throw .truncated(path: path, expected: needed, found: fileSize)
        }
    }

    /// Reads the meta pages of the last two transactions.
    ///
    /// Page 0 holds the even transaction number and page 1 the odd one; in a new file, both numbers
    /// are 0. Throws if the numbers are not consecutive, because one of them is then corrupt and
    /// LMDB might choose the older page.
    private mutating func metas() throws(LMDBError) -> (newest: Meta, other: Meta) {
        var last: (first: Meta, second: Meta)?
        for _ in 0..<Self.metaTries {
            let first = try meta(at: 0)
            pageSize = first.pageSize
            let second = try meta(at: pageSize)
            let even = first.transaction
            let odd = second.transaction
            if even == 0, odd == 0 { return (first, second) }
            if even.isMultiple(of: 2), odd == even &+ 1 || odd &+ 1 == even {
                return odd > even ? (second, first) : (first, second)
            }
            // Retry while the pages change, as a writer may have committed between the two reads.
            if let last, last == (first, second) { break }
            last = (first, second)
        }
        let even = last?.first.transaction ?? 0
        let odd = last?.second.transaction ?? 0
        throw invalid("damaged: transactions \(even) and \(odd) cannot follow each other")
    }

    private func length() throws(LMDBError) -> UInt64 {
        var status = stat()
        guard unsafe fstat(descriptor, &status) == 0 else {
            throw LMDBError(code: errno, call: "fstat", path: path)
        }
        guard status.st_mode & S_IFMT == S_IFREG else { throw invalid("not a regular file") }
        return UInt64(status.st_size)
    }

    private func meta(at offset: UInt64) throws(LMDBError) -> Meta {
        let wanted = Self.headerBytes + Self.metaBytes
        let bytes = try read(at: offset, count: wanted)
        if bytes.count < wanted {
            let found = try length()
            throw .truncated(path: path, expected: 2 * pageSize, found: found)
        }
        let start = Self.headerBytes
        guard bytes.load16(10) & 0x08 != 0 else { throw invalid("no meta page at \(offset)") }
        guard bytes.load32(start) == Self.magic else {
            throw invalid("magic \(bytes.load32(start)) at \(offset), expected \(Self.magic)")
        }
        guard bytes.load32(start + 4) == Self.dataVersion else {
            throw .versionMismatch(.init(call: "meta page", path: path))
        }
        let size = UInt64(bytes.load32(start + 24))
        guard size >= 512, size <= 65536, size.nonzeroBitCount == 1 else {
            throw invalid("page size \(size) is impossible")
        }
        return Meta(
            free: Array(bytes[start + 24..<start + 72]),
            main: Array(bytes[start + 72..<start + 120]), pageSize: size,
            freeRoot: bytes.load64(start + 24 + 40),
            mainRoot: bytes.load64(start + 72 + 40), lastPage: bytes.load64(start + 120),
            transaction: bytes.load64(start + 128))
    }

    /// Whether every page of the tree lies inside the file.
    private mutating func holdsTree(_ root: UInt64, depth: Int) throws(LMDBError) -> Bool {
        if root == Self.noPage { return true }
        guard depth < Self.maxDepth, holds(root, pages: 1), pagesLeft > 0 else { return false }
        pagesLeft -= 1
        let page = try read(at: root * pageSize, count: Int(pageSize))
        guard page.count == Int(pageSize) else { return false }
        let flags = page.load16(10)
        guard flags & 0x03 != 0 else { return false }
        let lower = Int(page.load16(12))
        guard lower >= Self.headerBytes, lower <= page.count else { return false }
        for index in 0..<(lower - Self.headerBytes) / 2 {
            let node = Int(page.load16(Self.headerBytes + 2 * index))
            guard node + 8 <= page.count else { return false }
            let isHeld =
                try flags & 0x01 != 0
                ? holdsTree(page.load64(node) & 0xFFFF_FFFF_FFFF, depth: depth + 1)
                : holdsLeaf(page, node, depth: depth)
            guard isHeld else { return false }
        }
        return true
    }

    /// Returns whether a leaf node's overflow pages or subtree lie inside the file.
    private mutating func holdsLeaf(
        _ page: [UInt8], _ node: Int, depth: Int
    ) throws(LMDBError) -> Bool {
        let flags = page.load16(node + 4)
        let data = node + 8 + Int(page.load16(node + 6))
        if flags & 0x01 != 0 {
            guard data + 8 <= page.count else { return false }
            let bytes = UInt64(page.load32(node))
            let pages = (UInt64(Self.headerBytes) - 1 + bytes) / pageSize + 1
            return holds(page.load64(data), pages: pages)
        }
        if flags & 0x02 != 0 {
            guard data + 48 <= page.count else { return false }
            return try holdsTree(page.load64(data + 40), depth: depth + 1)
        }
        return true
    }

    private func holds(_ page: UInt64, pages: UInt64) -> Bool {
        let limit = fileSize / pageSize
        return page < limit && pages <= limit - page
    }

    func read(at offset: UInt64, count: Int) throws(LMDBError) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: count)
        var done = 0
        while done < count {
            let got = unsafe bytes.withUnsafeMutableBytes { buffer in
                unsafe pread(
                    descriptor, buffer.baseAddress?.advanced(by: done), count - done,
                    off_t(offset) + off_t(done))
            }
            if got < 0, errno == EINTR { continue }
            guard got >= 0 else { throw LMDBError(code: errno, call: "pread", path: path) }
            if got == 0 { break }
            done += got
        }
        bytes.removeLast(count - done)
        return bytes
    }

    private func invalid(_ reason: String) -> LMDBError {
        .invalid(.init(call: "meta page", path: path), reason: reason)
    }
}

extension [UInt8] {
    func load16(_ at: Int) -> UInt16 { load(at) }
    func load32(_ at: Int) -> UInt32 { load(at) }
    func load64(_ at: Int) -> UInt64 { load(at) }

    private func load<T: FixedWidthInteger>(_ at: Int) -> T {
        unsafe withUnsafeBytes { unsafe $0.loadUnaligned(fromByteOffset: at, as: T.self) }
    }
}
