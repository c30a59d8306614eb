import Glibc
import Model
import Platform
import Testing

@testable import Needles

/// The inspector's merged view of the index and the records above its checkpoint.
@Suite struct ListingTests {
    private func list(
        _ inspector: IndexInspector, _ keys: ClosedRange<NeedleKey> = 0...NeedleKey.max
    ) throws -> (rows: [IndexInspector.Row], problems: [String]) {
        var rows: [IndexInspector.Row] = []
        let found = try inspector.list(keys: keys) { batch in
            rows += batch
            return true
        }
        return (rows, found.problems)
    }

    /// An inspector of a volume that this process serves: it needs another name for the files.
    private func inspectLive(_ bench: Bench, through links: Scratch) throws -> IndexInspector {
        for name in bench.scratch.names where !name.hasSuffix("-lock") {
            let code = unsafe link(bench.scratch.file(name), links.file(name))
            try #require(code == 0)
        }
        return try IndexInspector(directory: links.path, name: bench.name)
    }

    @Test(arguments: [3, 1 << 18])
    func matchesAModelInEveryRange(unindexedLimit: Int) throws {
        let seed = UInt64.random(in: .min ... .max)
        var random = SeededGenerator(seed: seed)
        let bench = Bench()
        bench.sync = .none
        let volume = try bench.create()
        var isLive: [NeedleKey: Bool] = [:]
        for step in 0..<300 {
            let key = step == 290 ? .max : NeedleKey.random(in: 1...80, using: &random)
            if isLive[key] == true, Bool.random(using: &random) {
                try volume.drop(key, cookie: UInt32(truncatingIfNeeded: key))
                isLive[key] = false
            } else {
                let bytes = pattern(UInt64(step), step % 40)
                try volume.put(key, bytes, cookie: UInt32(truncatingIfNeeded: key))
                isLive[key] = true
            }
            if step == 200 { try volume.checkpoint() }
        }
        volume.abandonWithoutClosing()
        var inspector = try IndexInspector(directory: bench.scratch.path, name: bench.name)
        inspector.unindexedLimit = unindexedLimit
        let offsets = Dictionary(
            try records(bench).filter { $0.header.size > 0 }.map { ($0.header.id, $0.offset) }
        ) { $1 }
        for keys in [0...NeedleKey.max, 10...20, 33...33, 81...90, NeedleKey.max...NeedleKey.max] {
            let (rows, problems) = try list(inspector, keys)
            let expected = isLive.keys.filter { keys.contains($0) }.sorted()
            #expect(rows.map(\.key) == expected, "seed \(seed)")
            #expect(problems == [], "seed \(seed)")
            for row in rows {
                #expect(row.state == (isLive[row.key] == true ? .live : .deleted), "seed \(seed)")
                #expect(row.offset == offsets[row.key], "seed \(seed)")
                #expect(row.cookie == UInt32(truncatingIfNeeded: row.key), "seed \(seed)")
            }
        }
        let statistics = try inspector.statistics()
        let files = isLive.values.count(where: { $0 })
        #expect(statistics.files == files, "seed \(seed)")
        #expect(statistics.entries == isLive.count && statistics.maxKey == .max, "seed \(seed)")
    }

    @Test func crossesBatchesOfIndexAndTail() throws {
        let bench = Bench()
        bench.sync = .none
        let volume = try bench.create()
        let count = NeedleKey(IndexInspector.batchSize + 50)
        for key in 1...count { try volume.put(2 * key, [1]) }
        try volume.checkpoint()
        for key in 1...count { try volume.put(2 * key - 1, [1]) }
        volume.abandonWithoutClosing()
        let inspector = try IndexInspector(directory: bench.scratch.path, name: bench.name)
        let found = try list(inspector)
        #expect(found.rows.map(\.key) == Array(1...2 * count) && found.problems == [])
        var batches = 0
        _ = try inspector.list(keys: 0...NeedleKey.max) { _ in
            batches += 1
            return false
        }
        #expect(batches == 1)
    }

    @Test func laterCheckpointsAndACompactionAreNoDamage() throws {
        let bench = Bench()
        let links = Scratch()
        let volume = try bench.create()
        defer { volume.close() }
        for key in NeedleKey(1)...20 { try volume.put(key, pattern(key, 50)) }
        try volume.checkpoint()
        for key in NeedleKey(15)...30 { try volume.put(key, pattern(key, 60)) }
        let inspector = try inspectLive(bench, through: links)
        for key in NeedleKey(25)...40 { try volume.put(key, pattern(key, 70_000)) }
        for key: NeedleKey in [1, 16] { try volume.drop(key) }
        try volume.checkpoint()
        try volume.compact()
        try volume.commitCompaction()
        #expect(try inspector.verify().problems == [])
        let (rows, problems) = try list(inspector)
        #expect(rows.map(\.key) == Array(1...40) && problems == [])
        #expect(rows.filter { $0.state != .live }.map(\.key) == [1, 16])
    }

    @Test func aLastRecordIsDamageOnlyIfItStaysIncomplete() throws {
        let bench = Bench()
        let volume = try bench.create()
        try volume.put(1, pattern(1, 50))
        try volume.checkpoint()
        try volume.put(2, pattern(2, 500))
        volume.abandonWithoutClosing()
        let whole = try bench.scratch.bytes("1.dat")
        try bench.scratch.write("1.dat", whole.dropLast(200))
        var times = [timeval(tv_sec: 1, tv_usec: 0), timeval(tv_sec: 1, tv_usec: 0)]
        let code = unsafe utimes(bench.paths.data, &times)
        #expect(code == 0)
        let inspector = try IndexInspector(directory: bench.scratch.path, name: bench.name)
        #expect(try inspector.verify().problems.map { $0.hasSuffix("nothing follows") } == [true])
        #expect(try list(inspector).rows.map(\.key) == [1])
        try bench.scratch.write("1.dat", whole)
        #expect(try inspector.verify().problems == [])
    }

    @Test func damageIsListedAndReported() throws {
        let bench = Bench()
        let volume = try bench.create()
        for key in NeedleKey(1)...4 { try volume.put(key, pattern(key, 50)) }
        volume.close()
        let index = try NeedleIndex(volume: 1, path: bench.scratch.file(bench.indexFile ?? ""))
        try index.corruptEntry(of: 2)
        index.close()
        let third = Int(try records(bench)[2].offset)
        try bench.scratch.edit("1.dat") { $0[third + 11] ^= 0x40 }
        let (rows, problems) = try list(
            IndexInspector(directory: bench.scratch.path, name: bench.name))
        #expect(rows.map(\.state) == [.live, .damaged, .damaged, .live])
        #expect(rows[1].offset == nil && rows[2].cookie == nil && problems.count == 2)
    }

    @Test func aCompactionWithoutTheIndexDirectoryLeavesNothingStale() throws {
        let bench = Bench()
        let indexes = Scratch()
        bench.indexDirectory = indexes.path
        let volume = try bench.create()
        for key in NeedleKey(1)...30 { try volume.put(key, pattern(key, 100 + Int(key))) }
        for key in NeedleKey(1)...10 { try volume.drop(key) }
        let live = try volume.liveSet()
        volume.close()
        _ = try IndexInspector(
            directory: bench.scratch.path, indexDirectory: indexes.path, name: bench.name
        ).export(to: bench.paths.legacyIndex, .four)
        _ = try OfflineCompaction.run(
            in: OfflineDirectory(bench.scratch.path), name: bench.name, logger: quiet)
        let (again, report) = try bench.open()
        defer { again.close() }
        #expect(try again.liveSet() == live && report.scannedBytes == 0)
        #expect(again.info.fileCount == 20)
        #expect(!indexes.names.contains("1.idx"))
        #expect(!bench.scratch.names.contains { $0.contains(".lmdb") })
    }
}
