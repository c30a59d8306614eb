import Glibc
import Platform
import Locks

/// A file's bytes: as everybody sees them, as the disk has them, and what lies between.
final class Inode: Sendable {
    enum Change {
        case write(UInt64, [UInt8])
        case truncate(Int)
    }

    struct State {
        var content: [UInt8] = []
        var durable: [UInt8] = []
        var changes: [Change] = []
        /// The sectors that a failed sync has left unwritten.
        ///
        /// As in Linux, they stay readable from the cache, and only a new write brings one to the disk.
        var dropped: Set<Int> = []

        /// The content without what only the cache has of the dropped sectors.
        var written: [UInt8] {
            var image = content
            for sector in dropped {
                let start = sector * SimulatedDisk.sector
                for place in start..<max(start, min(start + SimulatedDisk.sector, image.count)) {
                    image[place] = place < durable.count ? durable[place] : 0
                }
            }
            return image
        }
    }

    private let state: Mutex<State>
    /// The bytes that cannot be read.
    let badRange = Mutex<Range<UInt64>>(0..<0)

    init(durable: [UInt8] = []) {
        state = Mutex(State(content: durable, durable: durable))
    }

    var content: [UInt8] { state.withLock { $0.content } }
    var length: Int { state.withLock { $0.content.count } }

    func write(_ bytes: [UInt8], at offset: UInt64) {
        guard !bytes.isEmpty else { return }
        state.withLock { state in
            Inode.put(bytes[...], at: Int(offset), into: &state.content)
            state.changes.append(.write(offset, bytes))
            if !state.dropped.isEmpty {
                state.dropped.subtract(Inode.sectors(at: offset, count: bytes.count))
            }
        }
    }

    func truncate(to length: Int) {
        state.withLock { state in
            Inode.resize(&state.content, to: length)
            state.changes.append(.truncate(length))
        }
    }

    func sync() {
        state.withLock { state in
            state.durable = state.written
            state.changes = []
        }
    }

    /// A byte changes by itself, on the disk and in memory.
    func rot(at place: Int) {
        state.withLock { state in
            if place < state.content.count { state.content[place] ^= 0x20 }
            if place < state.durable.count { state.durable[place] ^= 0x20 }
        }
    }

    /// A sync fails, and gives up the writes that it should have made durable.
    func dropWrites() {
        state.withLock { state in
            for case .write(let offset, let bytes) in state.changes {
                state.dropped.formUnion(Inode.sectors(at: offset, count: bytes.count))
            }
        }
    }

    /// The cache forgets the sectors that it had kept of a failed sync.
    func evict(_ range: Range<UInt64>) {
        state.withLock { state in
            let kept = state.dropped.filter { !range.contains(UInt64($0 * SimulatedDisk.sector)) }
            guard kept != state.dropped else { return }
            state.dropped.subtract(kept)
            state.content = state.written
            state.dropped = kept
        }
    }

    private static func sectors(at offset: UInt64, count: Int) -> ClosedRange<Int> {
        Int(offset) / SimulatedDisk.sector...(Int(offset) + count - 1) / SimulatedDisk.sector
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) -> Int {
        state.withLock { state in
            guard offset < UInt64(state.content.count) else { return 0 }
            let count = min(buffer.count, state.content.count - Int(offset))
            unsafe state.content.withUnsafeBytes { source in
                let part = unsafe UnsafeRawBufferPointer(
                    rebasing: source[Int(offset)..<Int(offset) + count])
                unsafe buffer.copyMemory(from: part)
            }
            return count
        }
    }

    func slice(_ offset: UInt64, _ length: UInt64) -> [UInt8]? {
        state.withLock { state in
            guard offset + length <= UInt64(state.content.count) else { return nil }
            return Array(state.content[Int(offset)..<Int(offset + length)])
        }
    }

    private static func resize(_ bytes: inout [UInt8], to length: Int) {
        if bytes.count > length {
            bytes.removeLast(bytes.count - length)
        } else if bytes.count < length {
            bytes += [UInt8](repeating: 0, count: length - bytes.count)
        }
    }

    private static func put(_ bytes: ArraySlice<UInt8>, at offset: Int, into target: inout [UInt8])
    {
        if target.count < offset + bytes.count { resize(&target, to: offset + bytes.count) }
        target.replaceSubrange(offset..<offset + bytes.count, with: bytes)
    }

    /// What the disk holds after a cut; `chance` in percent that a sector, a length or a cut was
    /// written.
    func afterPowerCut(
        _ generator: inout SeededGenerator, _ chance: Int, _ losses: inout SimulatedDisk.Losses
    ) -> [UInt8] {
        let state = state.withLock { $0 }
        guard !state.changes.isEmpty else { return state.durable }
        var image = state.durable
        var lengths = [image.count]
        var length = image.count
        var kept = 0
        var lost = 0
        for change in state.changes {
            switch change {
            case .truncate(let to):
                length = to
                if Int.random(in: 0..<100, using: &generator) < chance, image.count > to {
                    Inode.resize(&image, to: to)
                }
            case .write(let offset, let bytes):
                length = max(length, Int(offset) + bytes.count)
                var start = 0
                while start < bytes.count {
                    let place = Int(offset) + start
                    let end = min(
                        bytes.count,
                        (place / SimulatedDisk.sector + 1) * SimulatedDisk.sector - Int(offset))
                    if Int.random(in: 0..<100, using: &generator) < chance {
                        Inode.put(bytes[start..<end], at: place, into: &image)
                        kept += 1
                    } else {
                        lost += 1
                    }
                    start = end
                }
            }
            lengths.append(length)
        }
        if kept > 0, lost > 0 { losses.tornFiles += 1 }
        if kept == 0, lost > 0 { losses.files += 1 }
        let index =
            Int.random(in: 0..<100, using: &generator) < chance
            ? lengths.count - 1 : Int.random(in: 0..<lengths.count, using: &generator)
        Inode.resize(&image, to: lengths[index])
        return image
    }
}

/// An open file of a ``SimulatedDisk``.
final class SimulatedFile: DiskFile {
    let path: String
    let inode: Inode
    let disk: SimulatedDisk
    /// Whether writes are direct; the disk's own cache can still lose them until a sync.
    private let isDirect: Bool

    init(path: String, inode: Inode, disk: SimulatedDisk, isDirect: Bool = false) {
        self.isDirect = isDirect
        self.path = path
        self.inode = inode
        self.disk = disk
    }

    func length() throws(DiskError) -> UInt64 {
        if disk.isCut { throw disk.off("fstat", path) }
        return UInt64(inode.length)
    }

    func read(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(DiskError) -> Int {
        if disk.isCut { throw disk.off("pread", path) }
        try disk.checkOutage("pread", path, isRead: true)
        if inode.badRange.withLock({ $0.overlaps(offset..<offset + UInt64(buffer.count)) }) {
            throw DiskError(call: "pread", path: path, code: EIO)
        }
        if path.hasSuffix("(nameless)") { disk.state.withLock { $0.lastSpoolRead = $0.operations } }
        return unsafe inode.read(into: buffer, at: offset)
    }

    func readCached(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(DiskError) -> Int? {
        let count = try unsafe read(into: buffer, at: offset)
        return count == buffer.count ? count : nil
    }

    func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) {
        let copy = unsafe bytes.withUnsafeBytes { unsafe Array($0) }
        if isDirect { try admitDirectWrite(at: Int(offset), count: copy.count) }
        let strikes = try disk.begin("pwrite", path, offset, copy.count)
        if isDirect, strikes { disk.state.withLock { $0.direct.cuts += 1 } }
        let grows = Int(offset) + copy.count > inode.length
        let fault = disk.state.withLock { state in
            defer { state.failNextWrite = nil }
            return state.isFull && grows ? ENOSPC : state.failNextWrite
        }
        if let fault, !strikes {
            inode.write(Array(copy[..<(copy.count / 2)]), at: offset)
            throw DiskError(call: "pwrite", path: path, code: fault)
        }
        inode.write(copy, at: offset)
        if strikes { throw disk.strike("pwrite", path) }
    }

    func reopenDirect() -> (any DiskFile)? {
        guard disk.state.withLock({ $0.directSupport }) != .refusedAtOpen else {
            disk.state.withLock { $0.direct.refusedOpens += 1 }
            return nil
        }
        return SimulatedFile(path: path, inode: inode, disk: disk, isDirect: true)
    }

    private func admitDirectWrite(at offset: Int, count: Int) throws(DiskError) {
        precondition(
            offset % SimulatedDisk.sector == 0 && count % SimulatedDisk.sector == 0,
            "a direct write of \(count) bytes at \(offset) is not aligned")
        guard disk.state.withLock({ $0.directSupport }) != .refusedAtWrite else {
            disk.state.withLock { $0.direct.refusedWrites += 1 }
            throw DiskError(call: "pwrite", path: path, code: EINVAL)
        }
        disk.state.withLock { state in
            state.direct.writes += 1
            if state.lastSpoolRead == state.operations { state.direct.spoolWrites += 1 }
        }
    }

    func sync() throws(DiskError) {
        do {
            try disk.checkOutage("fdatasync", path)
        } catch {
            inode.dropWrites()
            throw error
        }
        if try disk.begin("fdatasync", path, UInt64(inode.length)) {
            throw disk.strike("fdatasync", path)
        }
        let isAside = path.contains(".torn-")
        let fault = disk.state.withLock { state -> CInt? in
            if isAside { return nil }
            defer { state.failNextSync = nil }
            return state.failNextSync
        }
        if let fault {
            inode.dropWrites()
            disk.state.withLock { $0.outage = $0.outage ?? $0.outageAfterFailedSync.take() }
            throw DiskError(call: "fdatasync", path: path, code: fault)
        }
        if !disk.lies(.sync, path) { inode.sync() }
    }

    func dropCleanPages(in range: Range<UInt64>) {
        if !disk.lies(.eviction, path) { inode.evict(range) }
    }

    func truncate(to length: UInt64) throws(DiskError) {
        let strikes = try disk.begin("ftruncate", path, length)
        let further = disk.lies(.truncateFurther, path) && length > 200 ? 40 : 0
        inode.truncate(to: Int(length) - further)
        if strikes { throw disk.strike("ftruncate", path) }
    }

    func reserve(at offset: UInt64, length: UInt64) throws(DiskError) {
        if disk.isCut { throw disk.off("fallocate", path) }
        disk.state.withLock { $0.reserved[path] = offset + length }
    }

    func startWriteback(at offset: UInt64, length: UInt64) {}

    func copy(
        from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64
    ) throws(DiskError) {
        let strikes = try disk.begin("copy", path, offset, Int(length))
        guard let source = source as? SimulatedFile,
            !source.inode.badRange.withLock({ $0.overlaps(sourceOffset..<sourceOffset + length) }),
            let bytes = source.inode.slice(sourceOffset, length)
        else { throw DiskError(call: "copy_file_range", path: path, code: EIO) }
        inode.write(bytes, at: offset)
        if strikes { throw disk.strike("copy", path) }
    }
}
