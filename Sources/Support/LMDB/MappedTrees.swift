import CLMDB
import Glibc
import Synchronization

/// Searches LMDB's memory-mapped file without waiting for the disk.
///
/// It follows LMDB's path through the tree (see ``FileCheck`` for the layout), and calls `mincore`
/// before it touches a page. It reads without a transaction, so while the file is writable it can
/// only predict whether a lookup would wait. The caller must hold the ``Gate``, so that the file is
/// not remapped meanwhile.
struct MappedTrees: Sendable {
    /// The root page and the depth of a table, and the number of the file's last page.
    private struct Tree {
        let root: UInt
        let depth: UInt16
        let lastPage: UInt

        init(record: UInt, lastPage: UInt) {
            root = load(record, 40, UInt.self)
            depth = load(record, 6, UInt16.self)
            self.lastPage = lastPage
        }
    }

    private let address: UInt
    /// The first table as it was when the file was mapped.
    private let firstTable: Tree

    private static let pageBytes = UInt(getpagesize())
    private static let magic: UInt32 = 0xBEEF_C0DE
    /// Offsets in a meta page.
    private static let magicAt = 16
    private static let pageBytesAt = 40
    private static let mainTreeAt = 88
    private static let lastPageAt = 136
    private static let transactionAt = 144

    /// Finds the map's address, which LMDB does not expose, from the address and number of one
    /// page.
    init?(_ handle: EnvironmentHandle, _ options: Environment.Options) {
        guard options.restsBetweenWrites, let table = options.tables.first else { return nil }
        var begun: OpaquePointer?
        guard unsafe mdb_txn_begin(handle.raw, nil, UInt32(MDB_RDONLY), &begun) == 0 else {
            return nil
        }
        defer { unsafe mdb_txn_abort(begun) }
        var (name, value) = unsafe (Array(table.utf8), MDB_val())
        let code = unsafe name.withUnsafeMutableBytes { name in
            var key = unsafe MDB_val(mv_size: name.count, mv_data: name.baseAddress)
            return unsafe mdb_get(begun, 1, &key, &value)
        }
        let page = unsafe UInt(bitPattern: value.mv_data) & ~(Self.pageBytes - 1)
        var info = unsafe MDB_envinfo()
        guard code == 0, page > 0, unsafe value.mv_size == 48,
            unsafe mdb_env_info(handle.raw, &info) == 0
        else { return nil }
        firstTable = unsafe Tree(
            record: UInt(bitPattern: value.mv_data), lastPage: UInt(bitPattern: info.me_last_pgno))
        address = page &- Self.load(page, 0, UInt.self) &* Self.pageBytes
        guard ResidentPages.ask(address),
            Self.load(address, Self.magicAt, UInt32.self) == Self.magic,
            Self.load(address, Self.pageBytesAt, UInt32.self) == Self.pageBytes
        else { return nil }
    }

    /// Returns the 16-byte value of a key in the first table, as two big-endian words.
    ///
    /// The file must not have changed since it was mapped. The result is `nil` unless the key is
    /// found in well-formed pages that are in memory, so `nil` does not prove that it is absent.
    func unchangedValue16(for key: UInt64) -> (UInt64, UInt64)? {
        let isAtOrBelow = { (bytes: UInt, count: Int) in
            count == 8 && UInt64(bigEndian: Self.load(bytes, 0, UInt64.self)) <= key
        }
        // A leaf node begins with its value's length (4 bytes), flags (2) and key's length (2).
        guard let leaf = leaf(of: firstTable, ResidentPages.now, isAtOrBelow), leaf > 0,
            let node = Self.lastNode(in: leaf, where: isAtOrBelow),
            node + 32 <= leaf + Self.pageBytes, Self.load(node, 0, UInt32.self) == 16,
            Self.load(node, 4, UInt16.self) == 0, Self.load(node, 6, UInt16.self) == 8,
            Self.load(node, 8, UInt64.self) == key.bigEndian
        else { return nil }
        return (
            UInt64(bigEndian: Self.load(node, 16, UInt64.self)),
            UInt64(bigEndian: Self.load(node, 24, UInt64.self))
        )
    }

    /// Whether all pages on the way to a key of a table are in memory.
    func isResident(_ key: UnsafeRawBufferPointer, table: String) -> Bool {
        let now = ResidentPages.now
        let other = address + Self.pageBytes
        guard ResidentPages.contains(address, now), ResidentPages.contains(other, now) else {
            return false
        }
        let isOtherNewer =
            Self.load(other, Self.transactionAt, UInt.self)
            > Self.load(address, Self.transactionAt, UInt.self)
        let meta = isOtherNewer ? other : address
        let last = Self.load(meta, Self.lastPageAt, UInt.self)
        var table = table
        let record = table.withUTF8 { name -> UInt? in
            let name = UnsafeRawBufferPointer(name)
            let main = Tree(record: meta + UInt(Self.mainTreeAt), lastPage: last)
            let isAtOrBelow = { unsafe Self.isKey($0, $1, atOrBelow: name) }
            guard let leaf = leaf(of: main, now, isAtOrBelow), leaf > 0,
                let node = Self.lastNode(in: leaf, where: isAtOrBelow)
            else { return nil }
            let record = node + 8 + UInt(Self.load(node, 6, UInt16.self))
            return record + 48 <= leaf + Self.pageBytes ? record : nil
        }
        guard let record else { return false }
        let tree = Tree(record: record, lastPage: last)
        return leaf(of: tree, now) { unsafe Self.isKey($0, $1, atOrBelow: key) } != nil
    }

    /// Compares the `count` bytes at `address` with `key` in LMDB's default order.
    private static func isKey(_ address: UInt, _ count: Int, atOrBelow key: UnsafeRawBufferPointer)
        -> Bool
    {
        guard let bytes = unsafe UnsafeRawPointer(bitPattern: address), let wanted = key.baseAddress
        else { return false }
        let order = unsafe memcmp(bytes, wanted, min(count, key.count))
        return order < 0 || (order == 0 && count <= key.count)
    }

    /// Returns the address of the leaf page for a key, or 0 if the tree is empty.
    ///
    /// `isAtOrBelow` compares a stored key, given by address and length, with the wanted key.
    /// Returns `nil` if a page on the way is malformed or not in memory.
    @inline(__always)
    private func leaf(of tree: Tree, _ now: UInt, _ isAtOrBelow: (UInt, Int) -> Bool) -> UInt? {
        var number = tree.root
        var depth = tree.depth
        guard depth > 0 else { return 0 }
        while number <= tree.lastPage, number < 1 << 40 {
            let page = address + number * Self.pageBytes
            guard ResidentPages.contains(page, now) else { return nil }
            depth -= 1
            guard depth > 0 else { return page }
            guard let node = Self.lastNode(in: page, where: isAtOrBelow) else { return nil }
            number =
                UInt(Self.load(node, 0, UInt32.self)) | UInt(Self.load(node, 4, UInt16.self)) << 32
        }
        return nil
    }

    /// Returns the address of the last node in `page` whose key satisfies `isAtOrBelow`.
    ///
    /// If every key is larger, returns the first node. Returns `nil` if the page is malformed.
    @inline(__always)
    private static func lastNode(in page: UInt, where isAtOrBelow: (UInt, Int) -> Bool) -> UInt? {
        let pageBytes = pageBytes
        // Offsets and lengths have 16 bits, so the wrapping arithmetic cannot overflow.
        @inline(__always) func node(_ index: Int) -> UInt? {
            let start = UInt(load(page, FileCheck.headerBytes &+ 2 &* index, UInt16.self))
            guard start &+ 8 <= pageBytes,
                start &+ 8 &+ UInt(load(page &+ start, 6, UInt16.self)) <= pageBytes
            else { return nil }
            return page &+ start
        }
        let lower = Int(load(page, 12, UInt16.self))
        var low = 0
        var high = (lower - FileCheck.headerBytes) / 2 - 1
        guard high >= 0, lower <= pageBytes else { return nil }
        while low < high {
            let middle = (low &+ high &+ 1) &>> 1
            guard let found = node(middle) else { return nil }
            if isAtOrBelow(found &+ 8, Int(load(found, 6, UInt16.self))) {
                low = middle
            } else {
                high = middle &- 1
            }
        }
        return node(low)
    }

    @inline(__always)
    private static func load<T: BitwiseCopyable>(_ address: UInt, _ offset: Int, _ type: T.Type)
        -> T
    {
        unsafe UnsafeRawPointer(bitPattern: address).unsafelyUnwrapped
            .loadUnaligned(fromByteOffset: offset, as: type)
    }
}

/// Caches positive `mincore` results for the rest of the current second.
private enum ResidentPages {
    private static let slotBits: UInt = 14
    /// The address of the cache, whose slots each pack a page address and the time of its check.
    private static let slots: UInt = {
        let memory = UnsafeMutablePointer<Atomic<UInt>>.allocate(capacity: 1 << slotBits)
        for index in 0..<1 << Int(slotBits) { unsafe (memory + index).initialize(to: Atomic(0)) }
        return UInt(bitPattern: memory)
    }()

    static var now: UInt {
        var time = timespec()
        unsafe clock_gettime(CLOCK_MONOTONIC_COARSE, &time)
        return UInt(time.tv_sec)
    }

    static func contains(_ page: UInt, _ now: UInt) -> Bool {
        let index = Int((page &* 0x9e37_79b9_7f4a_7c15) >> (64 - slotBits))
        let slot = unsafe UnsafePointer<Atomic<UInt>>(bitPattern: slots).unsafelyUnwrapped + index
        // Pack the page address and the time into one word. An address has 48 bits, of which the
        // low 12 are zero, so the shift leaves 24 bits for the time.
        let mark = page << 12 | now & 0xff_ffff
        if unsafe slot.pointee.load(ordering: .relaxed) == mark { return true }
        guard ask(page) else { return false }
        unsafe slot.pointee.store(mark, ordering: .relaxed)
        return true
    }

    static func ask(_ page: UInt) -> Bool {
        var status: UInt8 = 0
        return unsafe mincore(UnsafeMutableRawPointer(bitPattern: page), 1, &status) == 0
            && status & 1 == 1
    }
}
