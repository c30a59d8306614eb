import Bytes
import Model
import Platform
import Locks
import TestSupport

@testable import DiskSupport
@testable import Needles

/// One case of ``DamagePropertyTests``: a history, one piece of damage, and what happens afterwards.
final class DamageCase {
    static let largestFile = 4 << 20
    private static let keys: ClosedRange<NeedleKey> = 1...7

    struct Violation: Error, CustomStringConvertible {
        let description: String
    }

    /// What the damage did to one record.
    private struct Hit {
        let record: ScannedRecord
        /// It is the newest record of its key.
        let isNewest: Bool
        let isLast: Bool
        /// Header fields were changed, and the record has no room for a full metadata CRC; with the
        /// key that it has now.
        let unsealedKey: NeedleKey?
    }

    private(set) var volume: Volume
    private(set) var log: [String] = []
    private(set) var sawError = false
    private var bench: Bench
    private var random: Seed
    /// The bases, in a case with thin replicas.
    private let bases: MemoryBases?
    private let pool: ByteBuffer
    private let clock: @Sendable () -> UInt64
    private var files: [NeedleKey: ByteBuffer] = [:]
    /// Files that may be errors.
    private var damaged: Set<NeedleKey> = []
    /// Files under one of the documented exceptions.
    private var excepted: Set<NeedleKey> = []
    /// The damaged records, until a compaction or a copy has written down what the index knew of them.
    private var hits: [Hit] = []
    /// Keys that a record without a full metadata CRC in the data file had or has.
    private var unverified: Set<NeedleKey> = []
    private var isZeroed = false
    private var mustReportGap = false
    /// The damaged files' records as an intact replica has them.
    private var replica: [NeedleKey: [UInt8]] = [:]
    /// A worker may still hold one of these open, which no process does after a real restart.
    private var replacedIndexes: [NeedleIndex] = []

    init(seed: UInt64, pool: ByteBuffer, isThin: Bool) throws {
        bases = isThin ? MemoryBases() : nil
        let ticks = Counter()
        // metadata CRCs depend on append times, so these are part of what the seed repeats
        clock = { 1_700_000_000_123_456_789 + seed % 1_000_003 + UInt64(ticks.next()) * 1_000_033 }
        random = Seed(value: seed)
        self.pool = pool
        bench = Bench(clock: clock)
        bench.sync = .none
        bench.bases = bases?.provider
        volume = try bench.create()
    }

    func play() throws {
        let count = Int.random(in: 1...20, using: &random)
        let large = chance(8) ? Int.random(in: 0..<count, using: &random) : nil
        for step in 0..<count {
            try change(isLarge: step == large)
            if step == count / 3 { try rebase() }
            if chance(30) { try compact() } else if chance(15) { try volume.checkpoint() }
        }
        if chance(2) { try restart(isCrash: false) }
        try damage()
        for _ in 0..<Int.random(in: 1...5, using: &random) {
            // reading first may hide a fault, or cause one
            if chance(2) { try check() }
            if bases != nil, chance(3) { try chance(2) ? rebase() : damageTable() }
            switch Int.random(in: 0..<9, using: &random) {
            case 0: try restart(isCrash: false)
            case 1: try restart(isCrash: true)
            case 2: try restart(isCrash: false, losingIndex: true)
            case 3, 4: try compact()
            case 5: try change(isLarge: false)
            default: try copy()
            }
        }
        let errors = try check()
        let named = try volume.scrub(isReading: true).problemCount
        try require(named >= errors, "\(errors) files are errors, and a scrub names \(named)")
    }

    private func chance(_ one: Int) -> Bool { Int.random(in: 0..<one, using: &random) == 0 }

    private func require(_ condition: Bool, _ text: @autoclosure () -> String) throws {
        if !condition { throw Violation(description: text()) }
    }

    /// Reads every file; returns how many are errors.
    @discardableResult
    private func check() throws -> Int {
        log.append("read")
        var errors = 0
        for key in DamageCase.keys where !excepted.contains(key) {
            do throws(NeedleError) {
                let found = try read(key)
                guard found != files[key] else { continue }
                let sizes = [files[key], found].map {
                    $0.map { "\($0.readableBytes) bytes" } ?? "nothing"
                }
                throw .invalid("expected \(sizes[0]), found \(sizes[1]), which differs")
            } catch {
                guard case .damaged = error, damaged.contains(key) else {
                    throw Violation(description: "file \(key): \(error)")
                }
                errors += 1
            }
        }
        try require(!mustReportGap || volume.inheritedGaps.bytes > 0, "the gap is forgotten")
        sawError = sawError || errors > 0
        return errors
    }

    private func read(_ key: NeedleKey) throws(NeedleError) -> ByteBuffer? {
        switch try volume.read(key, cookie: 0xc0ffee, streamsBase: false, acceptsOutdated: true)?
            .body
        {
        case nil: return nil
        case .bytes(let bytes)?: return bytes
        case .file(let body)?: return try body.read(at: 0, count: Int(body.length))
        }
    }

    /// Writes, overwrites or deletes a file.
    private func change(isLarge: Bool) throws {
        let key = NeedleKey.random(in: DamageCase.keys, using: &random)
        guard !excepted.contains(key), !volume.isReadOnly else { return }
        if files[key] != nil, !isLarge, chance(3) {
            log.append("delete \(key)")
            try volume.drop(key)
            files[key] = nil
        } else {
            let limits = isLarge ? [DamageCase.largestFile] : [0, 40, 700, 700, 5000, 100_000]
            let limit = limits.randomElement(using: &random) ?? 0
            let size = chance(5) ? limit : Int.random(in: 0...limit, using: &random)
            let start = Int.random(in: 0..<65_536, using: &random)
            let bytes = pool.getSlice(at: start, length: size) ?? ByteBuffer()
            var content = NeedleContent(body: .bytes(bytes))
            content.name = chance(2) ? "name" : nil
            log.append("write \(key), \(size) bytes")
            try volume.put(key, content)
            files[key] = bytes
        }
        damaged.remove(key)
        replica[key] = nil
        hits = hits.map {
            Hit(
                record: $0.record, isNewest: $0.isNewest && $0.record.header.id != key,
                isLast: $0.isLast, unsealedKey: $0.unsealedKey)
        }
    }

    /// Flips a bit, or zeroes a range, most often near the ends of a record.
    private func damage() throws {
        let all = try records(bench)
        let largest = all.max { $0.length < $1.length }
        guard let last = all.last,
            let target = chance(4) ? last : chance(4) ? largest : all.randomElement(using: &random)
        else { return }
        let zones = [
            target.offset..<target.offset + 20, target.end - 32..<target.end,
            target.offset..<target.end,
        ]
        var start = UInt64.random(in: zones[Int.random(in: 0..<3, using: &random)], using: &random)
        isZeroed = chance(2)
        var length: UInt64 = 1
        if isZeroed {
            length = [4, 30, 512, 4096, 70_000].randomElement(using: &random) ?? 1
            if length % 512 == 0 { start = max(start / 512 * 512, all[0].offset) }
        }
        let range = start..<min(start + length, last.end)
        let local = try PosixDisk().open(bench.paths.data, .readWrite)
        let file = try DataFile.open(local, of: bench.name, bases: nil).file
        func bytes(_ range: Range<UInt64>) throws -> ByteBuffer {
            try readBuffer(file, at: range.lowerBound, count: range.count)
        }
        let touched = try all.filter { range.overlaps($0.offset..<$0.end) }
            .map { (record: $0, before: try bytes($0.offset..<$0.end)) }
        var new = [UInt8](repeating: 0, count: range.count)
        if !isZeroed {
            let bit = UInt8(1) << UInt8.random(in: 0..<8, using: &random)
            new[0] = (try bytes(range).getInteger(at: 0, as: UInt8.self) ?? 0) ^ bit
        }
        try unsafe file.write(new.span.bytes, at: start)
        log.append("\(isZeroed ? "zero" : "flip a bit in") \(range)")
        for (record, before) in touched {
            let isNewest = all.last { $0.header.id == record.header.id }?.end == record.end
            note(
                record, before, try bytes(record.offset..<record.end), isNewest,
                isLast: record.end == last.end)
        }
    }

    private func note(
        _ record: ScannedRecord, _ before: ByteBuffer, _ after: ByteBuffer, _ isNewest: Bool,
        isLast: Bool
    ) {
        guard before != after else { return }
        let key = record.header.id
        let data =
            record.header.size == 0 ? 0 : Int(before.getInteger(at: 16, as: UInt32.self) ?? 0)
        let isDataSame =
            before.getSlice(at: 20, length: data) == after.getSlice(at: 20, length: data)
        let isShort = Record.padding(size: record.header.size, version: 3) < 4
        let unsealedKey = isShort && isDataSame ? RecordHeader(after, at: 0)?.id : nil
        hits.append(
            Hit(record: record, isNewest: isNewest, isLast: isLast, unsealedKey: unsealedKey))
        log.append(
            "  hits \(key) at \(record.offset)..<\(record.end), size \(record.header.size), "
                + "newest \(isNewest), short seal \(isShort), data intact \(isDataSame)")
        if let unsealedKey { unverified.formUnion([key, unsealedKey]) }
        let isSameCookie = RecordHeader(after, at: 0)?.cookie == record.header.cookie
        // A write is checked against the cookie of a deleted file's record too.
        if unsealedKey != nil, !isSameCookie, files[key] == nil { excepted.insert(key) }
        guard isNewest else { return }
        damaged.insert(key)
        replica[key] = files[key] == nil ? nil : Array(before.readableBytesView)
        // a changed cookie makes it another file, and an empty file is told by its flags
        let isEmpty = record.header.size == Record.emptyFileSize
        if unsealedKey != nil, !isSameCookie || isEmpty { excepted.insert(key) }
    }

    private func restart(isCrash: Bool, losingIndex: Bool = false) throws {
        log.append(isCrash ? "crash" : losingIndex ? "restart without the index" : "restart")
        let indexed = losingIndex ? 0 : isCrash ? volume.state.withLock { $0.watermark } : .max
        if isCrash { volume.abandonWithoutClosing() } else { volume.close() }
        while let index = replacedIndexes.popLast() { index.close() }
        if losingIndex { bench.removeIndexes() }
        volume = try bench.open().volume
        let hasGap = volume.inheritedGaps.bytes > 0
        if losingIndex {
            excepted.formUnion(unverified)
            mustReportGap = false
        }
        // only the data file can tell what these records were
        let unindexed = hits.filter { $0.record.offset >= indexed }
        let isTail = unindexed.contains(where: \.isLast)
        // a changed last header makes the index look like that of another file
        for hit in hits where hit.record.end >= indexed || hit.isLast {
            if let other = hit.unsealedKey { excepted.formUnion([hit.record.header.id, other]) }
        }
        for hit in unindexed {
            guard hit.isNewest, isTail || (isZeroed && hasGap) else { continue }
            excepted.insert(hit.record.header.id)
            mustReportGap = mustReportGap || !isTail
        }
    }

    private func compact() throws {
        log.append("compact")
        replacedIndexes.append(volume.state.withLock { $0.generation.index })
        try volume.compact()
        try volume.commitCompaction()
        hits = []
    }

    /// Decodes a thin replica, or encodes a full one while a file changes.
    private func rebase() throws {
        guard let bases, !volume.isIncomplete else { return }
        let target = volume.base == nil ? try bases.encode(volume) : nil
        try change(isLarge: false)
        log.append(target == nil ? "decode" : "encode")
        replacedIndexes.append(volume.state.withLock { $0.generation.index })
        try volume.rebase(to: target)
        hits = []
    }

    /// Overwrites a byte of the table, which must not affect any file.
    private func damageTable() throws {
        guard let table = volume.state.withLock({ $0.generation.data.thin?.table }),
            let offset = table.header.pages.randomElement(using: &random)
        else { return }
        log.append("damage the table at \(offset)")
        let byte = ByteBuffer(bytes: [UInt8(0x5a)])
        try table.file.write(byte.readableBytesSpan, at: offset)
    }

    /// Copies the volume in one of three ways, and goes on with the copy.
    private func copy() throws {
        let scratch = Scratch()
        let store = try IncomingTests.store([scratch], bases: bases?.provider)
        let way = Int.random(in: 0..<4, using: &random)
        let snapshot = way > 1 ? volume.snapshot.local : volume.snapshot
        let data = try snapshot.read(at: 0, count: Int(snapshot.length))
        var index = try volume.legacyIndex()
        var rows = [UInt8]()
        while let piece = try index.next() { rows += piece }
        log.append(["receive files", "copy from the first release", "copy", "copy and heal"][way])
        if way == 0 {
            for (ending, bytes) in [(".dat", data), (".idx", rows)] {
                let file = try store.receive(ending, of: 1, collection: "", diskType: "", length: 0)
                try file.append(bytes)
                _ = try file.finish()
            }
            try store.mount(1)
        } else {
            let incoming = try store.receive(
                1, collection: "", diskType: "", length: snapshot.length)
            try incoming.write(data, at: 0)
            try incoming.writeIndex(rows, at: 0)
            var origin = CopyOrigin()
            origin.indexedLength = volume.snapshot.length
            if way > 1 { origin.gaps = volume.inheritedGaps }
            let found = try incoming.check(origin)
            for key in found.subtracting(excepted) where way == 3 {
                guard let record = replica[key] else { continue }
                try require(try incoming.replace(key, with: record), "file \(key) is not healed")
                damaged.remove(key)
            }
            _ = try incoming.finish(info: nil)
        }
        if way < 2 { mustReportGap = false }
        store.close()
        volume.close()
        bench = Bench(scratch, clock: clock)
        bench.sync = .none
        bench.bases = bases?.provider
        volume = try bench.open().volume
        hits = []
    }
}
