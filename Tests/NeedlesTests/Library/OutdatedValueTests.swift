import Bytes
import Model
import Testing

@testable import Needles

/// A lost range held an overwrite of key 1, the delete of key 2 and all of key 3; key 4 follows it.
@Suite struct OutdatedValueTests {
    private let bench = Bench()

    private func open(isCompacted: Bool = false) throws -> Volume {
        let first = try bench.create()
        for key: NeedleKey in [1, 2] { try first.put(key, pattern(key, 100), cookie: 0) }
        let start = Int(first.info.size)
        try first.put(1, pattern(11, 100), cookie: 0)
        try first.drop(2, cookie: 0)
        try first.put(3, pattern(3, 100), cookie: 0)
        let end = Int(first.info.size)
        for key: NeedleKey in [4, 5] { try first.put(key, pattern(key, 100), cookie: 0) }
        first.close()
        bench.removeIndexes()
        try bench.scratch.edit(bench.dataFile) { for place in start..<end { $0[place] = 0xee } }
        let volume = try bench.open().volume
        if isCompacted {
            try volume.compact()
            try volume.commitCompaction()
        }
        return volume
    }

    @Test(arguments: [1, 2, 3] as [NeedleKey], [false, true])
    func everyReadThrows(key: NeedleKey, isCompacted: Bool) async throws {
        let volume = try open(isCompacted: isCompacted)
        defer { volume.close() }
        let refusal = NeedleError.mayBeOutdated(in: 1)
        #expect(refusal.description.hasPrefix("volume 1 lost part of its data"))
        let embedded = refusal.forEmbedder
        #expect(embedded.isDueToGap && embedded.description.hasSuffix("with setReadOnly(nil)"))
        await #expect(throws: embedded) { try await volume.value(at: key) }
        await #expect(throws: embedded) { try await volume.entry(at: key) }
        await #expect(throws: embedded) { try await volume.metadata(at: key) }
        await #expect(throws: embedded) { for try await _ in volume.keys(in: key...key) {} }
        await #expect(throws: embedded) { for try await _ in volume.entries(in: key...key) {} }
        #expect(throws: refusal) { try volume.read(key, cookie: 0) }
        #expect(throws: refusal) { try volume.lastVersion(key, cookie: 0) }
        #expect(throws: refusal) { try volume.isLive(key) }
        #expect(throws: refusal) { try volume.cookie(of: key) }
        #expect(throws: refusal) { try volume.isChunkManifest(key, cookie: 0) }
        var buffer = ByteBuffer()
        #expect(volume.readRanges(key, cookie: 0, into: &buffer, headroom: 0) == nil)
        var scan = LiveNeedles(volume)
        var listed = [NeedleKey]()
        #expect(throws: NeedleError.self) { for _ in 0..<2 { listed += try scan.next().map(\.id) } }
        #expect(!listed.contains(key) && volume.damagedFileCount == 0)
    }

    @Test func laterValuesAndAcceptedLossesAreRead() async throws {
        let volume = try open()
        defer { volume.close() }
        #expect(try await volume.value(at: 4) == pattern(4, 100))
        let old = try volume.read(1, cookie: 0, streamsBase: false, acceptsOutdated: true)
        #expect(try old?.allBytes() == pattern(1, 100))
        volume.setReadOnly(nil)
        #expect(try await volume.value(at: 1) == pattern(1, 100))
        #expect(try await volume.keys().reduce(into: []) { $0.append($1) } == [1, 2, 4, 5])
    }

    @Test func offlineToolsKeepTheDoubtOfACompactedVolume() throws {
        try open(isCompacted: true).close()
        let path = bench.scratch.path
        let report = try OfflineReindex.run(
            in: OfflineDirectory(path), indexDirectory: nil, name: bench.name, acceptsLoss: false,
            width: nil)
        #expect(report.isRebuilt)
        var damage = ""
        try ReadOnlyVolume(directory: path, indexDirectory: nil, name: bench.name)
            .scan(includingObsolete: false) {
                if case .damage(let text) = $0 { damage += text }
                return true
            }
        #expect(damage.contains("deleted or overwritten ones may reappear"))
        let volume = try bench.open().volume
        defer { volume.close() }
        #expect(throws: NeedleError.mayBeOutdated(in: 1)) { try volume.read(1, cookie: 0) }
    }
}
