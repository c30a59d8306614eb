import Model
import Platform
import Testing

@testable import Needles

/// A closed volume: keys 1 to 6, then a delete of 1, a new version of 2, and key 7.
private struct ClosedVolume {
    let bench = Bench()
    /// Where each of the nine records begins, and where the last ends.
    private(set) var offsets: [Int] = []
    let files: [NeedleKey: [UInt8]]

    init() throws {
        let volume = try bench.create()
        var files: [NeedleKey: [UInt8]] = [:]
        for (step, key) in ([1, 2, 3, 4, 5, 6, 1, 2, 7] as [NeedleKey]).enumerated() {
            offsets.append(Int(volume.info.size))
            files[key] = step == 6 ? nil : [UInt8](repeating: UInt8(step + 1), count: 700)
            if let bytes = files[key] { try volume.put(key, bytes) } else { try volume.drop(key) }
        }
        offsets.append(Int(volume.info.size))
        volume.close()
        self.files = files
    }

    func destroy(record: Int) throws {
        try bench.scratch.edit(bench.dataFile) { bytes in
            for offset in offsets[record]..<offsets[record + 1] { bytes[offset] = 0xee }
        }
    }

    func scan() throws -> (files: [NeedleKey: [UInt8]], lost: [NeedleKey], damages: [String]) {
        var files = [NeedleKey: [UInt8]]()
        var lost = [NeedleKey]()
        var damages = [String]()
        let volume = try ReadOnlyVolume(
            directory: bench.scratch.path, indexDirectory: nil, name: bench.name)
        try volume.scan(includingObsolete: false) { item in
            switch item {
            case .file(let needle, _):
                let earlier = files.updateValue(try needle.allBytes(), forKey: needle.id)
                #expect(earlier == nil)
            case .obsolete: Issue.record("an obsolete record was not asked for")
            case .unreadable(let key, _, _): lost.append(key)
            case .damage(let text): damages.append(text)
            }
            return true
        }
        return (files, lost, damages)
    }

    func reindex(acceptsLoss: Bool = false) throws -> OfflineReindex.Report {
        try OfflineReindex.run(
            in: OfflineDirectory(bench.scratch.path), indexDirectory: nil, name: bench.name,
            acceptsLoss: acceptsLoss, width: .four)
    }
}

@Suite struct OfflineReadingTests {
    @Test(arguments: 0..<9)
    func `a destroyed record costs at most its own file, also after a rebuild`(record: Int) throws {
        let sample = try ClosedVolume()
        try sample.destroy(record: record)
        let lost: [NeedleKey] = [[], [], [3], [4], [5], [6], [], [2], [7]][record]
        for _ in 0..<2 {
            let found = try sample.scan()
            #expect(found.files == sample.files.filter { !lost.contains($0.key) })
            #expect(found.lost == lost && !found.damages.isEmpty)
            let report = try sample.reindex()
            #expect(report.isRebuilt && !report.hasUnknownDamage && !report.damages.isEmpty)
        }
    }

    @Test func `a rebuild keeps the fingerprints that reveal a damaged cookie`() throws {
        let bench = Bench()
        let written = try bench.createReplicated()
        // Eight consecutive sizes have every length of the metadata CRC.
        for key in NeedleKey(1)...9 { try written.put(key, pattern(key, 100 + Int(key))) }
        let digest = try #require(written.digest)
        written.close()
        let offsets = try records(bench).prefix(8).map { Int($0.offset) }
        try bench.scratch.edit("\(bench.name).dat") { for offset in offsets { $0[offset] ^= 1 } }
        let report = try OfflineReindex.run(
            in: OfflineDirectory(bench.scratch.path), indexDirectory: nil, name: bench.name,
            acceptsLoss: false, width: .four)
        let volume = try bench.open().volume
        defer { volume.close() }
        try volume.prepareFingerprints()
        #expect(report.isRebuilt && volume.digest?.sum == digest.sum)
        for key in NeedleKey(1)...8 { #expect(throws: NeedleError.self) { try volume.get(key) } }
    }

    @Test func `a scan needs no index and changes nothing`() throws {
        let sample = try ClosedVolume()
        sample.bench.removeIndexes()
        let names = sample.bench.scratch.names.sorted()
        let found = try sample.scan()
        #expect(found.files == sample.files && found.lost.isEmpty && found.damages.isEmpty)
        #expect(sample.bench.scratch.names.sorted() == names)
    }

    @Test func `a scan names the files that a truncation took`() throws {
        let sample = try ClosedVolume()
        try sample.bench.scratch.edit(sample.bench.dataFile) {
            $0.removeSubrange(sample.offsets[6]...)
        }
        let found = try sample.scan()
        #expect(found.files.keys.sorted() == [3, 4, 5, 6] && found.lost == [2, 7])
        #expect(try !sample.reindex().isRebuilt)
    }

    @Test func `a truncation that only the idx shows brings no old version back`() throws {
        let sample = try ClosedVolume()
        #expect(try sample.reindex().hasLegacyIndex)
        sample.bench.removeIndexes()
        try sample.bench.scratch.edit(sample.bench.dataFile) {
            $0.removeSubrange((sample.offsets[7] + 100)...)
        }
        #expect(try sample.scan().lost == [2, 7])
        #expect(try !sample.reindex().isRebuilt)
        try PosixDisk().remove(sample.bench.paths.legacyIndex)
        #expect(try sample.scan().damages.contains { $0.contains("may reappear") })
    }

    @Test func `a rebuild replaces a wrong idx`() throws {
        let sample = try ClosedVolume()
        #expect(try sample.reindex().hasLegacyIndex)
        let rows = try sample.bench.scratch.bytes("1.idx")
        sample.bench.removeIndexes()
        try sample.bench.scratch.edit("1.idx") { $0.replaceSubrange(32..<64, with: $0[..<16]) }
        #expect(try sample.reindex().files == 6)
        #expect(try sample.bench.scratch.bytes("1.idx") == rows)
        #expect(try sample.scan().files == sample.files)
    }

    @Test func `a rebuild over a lost delete needs consent`() throws {
        let sample = try ClosedVolume()
        try sample.destroy(record: 6)
        sample.bench.removeIndexes()
        #expect(try sample.scan().damages.contains { $0.contains("may reappear") })
        let refused = try sample.reindex()
        #expect(!refused.isRebuilt && refused.hasUnknownDamage && sample.bench.indexFile == nil)
        #expect(try sample.reindex(acceptsLoss: true).isRebuilt)
        let volume = try sample.bench.open().volume
        defer { volume.close() }
        #expect(volume.isReadOnly)
        #expect(try volume.get(7) == sample.files[7])
    }
}
