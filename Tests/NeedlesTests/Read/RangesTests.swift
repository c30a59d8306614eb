import Bytes
import Model
import Platform
import Locks
import TestSupport
import Testing

@testable import Needles

/// Reads that give places in a buffer, and writes that the caller's thread makes itself.
@Suite struct RangesTests {
    /// The places of a needle, if the file system can say what is in memory, else `nil` as for an
    /// unusual one.
    private func text(_ buffer: ByteBuffer, _ range: Range<Int>) -> String? {
        buffer.getString(at: range.lowerBound, length: range.count)
    }

    @Test func rangesAgreeWithTheWholeNeedle() throws {
        var seed = Seed("ranges")
        let bench = Bench(disk: CachedDisk())
        let volume = try bench.create()
        for key in NeedleKey(1)...400 {
            let bytes = seed.bytes(Int(seed.next() % 3000))
            let bits = seed.next()
            try volume.put(key, bytes) {
                if bits & 1 > 0 { $0.name = "name \(key)" }
                if bits & 2 > 0 { $0.mime = "image/png" }
                if bits & 4 > 0 { $0.lastModified = bits >> 30 }
                $0.isCompressed = bits & 8 > 0
                if bits & 0x70 == 0 { $0.pairs = "{\"a\":\"b\"}" }
                if bits & 0x380 == 0 { $0.ttl = TimeToLive(minutes: 5) }
                $0.isChunkManifest = bits & 0x1c00 == 0
            }
            if bits & 0xe000 == 0 { try volume.drop(key) }
            if key == 200 { try volume.checkpoint() }
        }
        var buffer = ByteBuffer()
        var usual = 0
        for key in NeedleKey(1)...401 {
            let headroom = Int(seed.next() % 600)
            let found = volume.readRanges(key, cookie: 0xc0ffee, into: &buffer, headroom: headroom)
            let needle = try volume.read(key, cookie: 0xc0ffee)
            guard let needle, needle.length > 0, needle.ttl.isNone, needle.pairs == nil,
                !needle.isChunkManifest
            else {
                #expect(found == nil)
                continue
            }
            let ranges = try #require(found)
            usual += 1
            #expect(buffer.readerIndex == headroom && ranges.data.lowerBound >= headroom)
            #expect(
                try buffer.getBytes(at: ranges.data.lowerBound, length: ranges.data.count)
                    == needle.allBytes())
            #expect(text(buffer, ranges.name) == (needle.name.map { String(buffer: $0) } ?? ""))
            #expect(text(buffer, ranges.mime) == (needle.mime.map { String(buffer: $0) } ?? ""))
            #expect(ranges.lastModified == (needle.lastModified ?? 0))
            #expect(ranges.checksum == needle.checksum)
            #expect(ranges.isCompressed == needle.isCompressed)
            #expect(volume.readRanges(key, cookie: 1, into: &buffer, headroom: 0) == nil)
        }
        #expect(usual > 100)
        volume.close()
        #expect(volume.readRanges(1, cookie: 0xc0ffee, into: &buffer, headroom: 0) == nil)
    }

    @Test func damageGivesNoRanges() throws {
        let bench = Bench(disk: CachedDisk())
        let volume = try bench.create()
        try volume.put(1, pattern(1, 50)) { $0.name = "name" }
        let end = Int(volume.info.size)
        var buffer = ByteBuffer()
        #expect(volume.readRanges(1, cookie: 0xc0ffee, into: &buffer, headroom: 0) != nil)
        let sound = try volume.read(1, cookie: 0xc0ffee)
        for place in 8..<end {
            for bit in [UInt8(1), 0x80] {
                try bench.scratch.edit(bench.dataFile) { $0[place] ^= bit }
                let found = volume.readRanges(1, cookie: 0xc0ffee, into: &buffer, headroom: 0)
                let needle = try? volume.read(1, cookie: 0xc0ffee)
                if found != nil {
                    // damage that the format's checksum does not cover is not seen by either
                    #expect(try needle?.allBytes() == sound?.allBytes())
                }
                try bench.scratch.edit(bench.dataFile) { $0[place] ^= bit }
            }
        }
        #expect(volume.readRanges(1, cookie: 0xc0ffee, into: &buffer, headroom: 0) != nil)
        volume.close()
    }

    @Test func newKeysNeedNotComeInOrder() throws {
        let bench = Bench()
        bench.sync = .none
        let volume = try bench.create()
        /// Whether the write was over when the call returned.
        func isDoneAtOnce(_ key: NeedleKey) -> Bool {
            let done = Completion<Result<WriteReceipt, NeedleError>>()
            let isOver = Mutex(false)
            volume.write(
                key, cookie: 1, NeedleContent(body: .bytes(ByteBuffer(integer: key)))
            ) {
                isOver.withLock { $0 = true }
                done.complete($0)
            }
            defer { _ = done.wait() }
            return isOver.withLock { $0 }
        }
        for key in [10, 14, 12, 13, 11] as [NeedleKey] { #expect(isDoneAtOnce(key)) }
        try volume.checkpoint()
        for key in [20, 15, 18] as [NeedleKey] { #expect(isDoneAtOnce(key)) }
        // wherever the index may have it, the one that was there is found
        for key in [10, 14, 12, 13, 11, 20, 15, 18] as [NeedleKey] {
            #expect(throws: NeedleError.cookieMismatch(1, key, 2)) {
                try volume.put(key, [1], cookie: 2)
            }
        }
        _ = try volume.compact()
        try volume.commitCompaction()
        for key in [15, 18, 20] as [NeedleKey] {
            #expect(throws: NeedleError.cookieMismatch(1, key, 2)) {
                try volume.put(key, [1], cookie: 2)
            }
        }
        volume.close()
        let (again, _) = try bench.open()
        #expect(throws: NeedleError.cookieMismatch(1, 18, 2)) { try again.put(18, [1], cookie: 2) }
        #expect(try again.get(18, cookie: 1)?.count == 8)
        again.close()
    }
}

/// The real file system, as if memory held all of it.
private struct CachedDisk: Disk {
    private final class File: DiskFile {
        let inner: any DiskFile
        var path: String { inner.path }

        init(_ inner: any DiskFile) { self.inner = inner }

        func readCached(
            into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
        ) throws(DiskError) -> Int? {
            let count = try unsafe inner.read(into: buffer, at: offset)
            return count == buffer.count ? count : nil
        }
        func length() throws(DiskError) -> UInt64 { try inner.length() }
        func read(
            into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
        ) throws(DiskError) -> Int { try unsafe inner.read(into: buffer, at: offset) }
        func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) {
            try inner.write(bytes, at: offset)
        }
        func sync() throws(DiskError) { try inner.sync() }
        func truncate(to length: UInt64) throws(DiskError) { try inner.truncate(to: length) }
        func reserve(at offset: UInt64, length: UInt64) throws(DiskError) {
            try inner.reserve(at: offset, length: length)
        }
        func startWriteback(at offset: UInt64, length: UInt64) {
            inner.startWriteback(at: offset, length: length)
        }
        func copy(
            from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64
        ) throws(DiskError) {
            try inner.copy(from: source, at: sourceOffset, to: offset, length: length)
        }
    }

    private let inner = PosixDisk()

    func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> any DiskFile {
        File(try inner.open(path, mode))
    }
    func openNameless(in directory: String) throws(DiskError) -> any DiskFile {
        File(try inner.openNameless(in: directory))
    }
    func rename(_ path: String, to newPath: String) throws(DiskError) {
        try inner.rename(path, to: newPath)
    }
    func remove(_ path: String) throws(DiskError) { try inner.remove(path) }
    func syncDirectory(_ path: String) throws(DiskError) { try inner.syncDirectory(path) }
    func list(_ path: String) throws(DiskError) -> [String] { try inner.list(path) }
    func exists(_ path: String) -> Bool { inner.exists(path) }
    func space(at path: String) throws(DiskError) -> (total: UInt64, available: UInt64) {
        try inner.space(at: path)
    }
}
