import CLMDB
import Glibc
import Synchronization

/// Predicts whether a lookup in LMDB's memory-mapped file would wait for the disk.
///
/// It follows LMDB's path through the tree (see ``FileCheck`` for the layout), and calls `mincore`
/// before it touches a page. It reads without a transaction, so the result is only a prediction.
/// The caller must hold the ``Gate``, so that the file is not remapped meanwhile.
struct MappedTrees: Sendable {
    private let address: UInt

    private static let pageBytes = UInt(getpagesize())
    private static let magic: UInt32 = 0xBEEF_C0DE
    /// Offsets in a meta page.
    private static let (magicAt, pageBytesAt, mainTreeAt, lastPageAt, transactionAt) =
        (16, 40, 88, 136, 144)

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
        guard code == 0, page > 0 else { return nil }
        address = page &- Self.load(page, 0, UInt.self) &* Self.pageBytes
        guard ResidentPages.ask(address),
            Self.load(address, Self.magicAt, UInt32.self) == Self.magic,
            Self.load(address, Self.pageBytesAt, UInt32.self) == Self.pageBytes
        else { return nil }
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
            guard let leaf = unsafe leaf(of: meta + UInt(Self.mainTreeAt), name, last, now),
                leaf > 0,
                let node = unsafe Self.node(in: leaf, atOrBelow: name)
            else { return nil }
            let record = node + 8 + UInt(Self.load(node, 6, UInt16.self))
            return record + 48 <= leaf + Self.pageBytes ? record : nil
        }
        guard let record else { return false }
        return unsafe leaf(of: record, key, last, now) != nil
    }

    /// Returns the address of the leaf page for `key`, or 0 if the tree is empty.
    ///
    /// Returns `nil` if a page on the way is malformed or not in memory. `last` is the number of
    /// the file's last page.
    private func leaf(of tree: UInt, _ key: UnsafeRawBufferPointer, _ last: UInt, _ now: UInt)
        -> UInt?
    {
        var (number, depth) = (Self.load(tree, 40, UInt.self), Self.load(tree, 6, UInt16.self))
        guard depth > 0 else { return 0 }
        while number <= last, number < 1 << 40 {
            let page = address + number * Self.pageBytes
            guard ResidentPages.contains(page, now) else { return nil }
            depth -= 1
            guard depth > 0 else { return page }
            guard let node = unsafe Self.node(in: page, atOrBelow: key) else { return nil }
            number =
                UInt(Self.load(node, 0, UInt32.self)) | UInt(Self.load(node, 4, UInt16.self)) << 32
        }
        return nil
    }

    /// Returns the address of the last node in `page` whose key is at most `key`.
    ///
    /// If every key is larger, returns the first node. Returns `nil` if the page is malformed.
    private static func node(in page: UInt, atOrBelow key: UnsafeRawBufferPointer) -> UInt? {
        func node(_ index: Int) -> UInt? {
            let start = UInt(load(page, FileCheck.headerBytes + 2 * index, UInt16.self))
            guard start + 8 <= pageBytes,
                start + 8 + UInt(load(page + start, 6, UInt16.self)) <= pageBytes
            else { return nil }
            return page + start
        }
        let lower = Int(load(page, 12, UInt16.self))
        var (low, high) = (0, (lower - FileCheck.headerBytes) / 2 - 1)
        guard high >= 0, lower <= pageBytes, let wanted = key.baseAddress else { return nil }
        while low < high {
            let middle = (low + high + 1) / 2
            guard let found = node(middle),
                let bytes = unsafe UnsafeRawPointer(bitPattern: found + 8)
            else { return nil }
            let count = Int(load(found, 6, UInt16.self))
            let order = unsafe memcmp(bytes, wanted, min(count, key.count))
            if order < 0 || order == 0 && count <= key.count {
                low = middle
            } else {
                high = middle - 1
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
