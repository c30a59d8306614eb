import LMDB
import Model
import Platform
import Synchronization
import TestSupport
import Testing

@testable import Needles

@Suite struct SectionTests {
    private static let all = NeedleKey.min...NeedleKey.max
    private static let ends = (NeedleKey(1)...60_000).filter(SectionRows.endsSection)
    /// The keys at and around the ends of several sections.
    private static let keys = ends.flatMap { [$0 - 1, $0, $0 + 1] } + [.max]

    /// Checks that the volume has sections, and that each has the digest that a scan finds.
    @discardableResult
    private func check(_ volume: Volume, sourceLocation: SourceLocation = #_sourceLocation) throws
        -> [SectionDigest]
    {
        let sections = try #require(
            volume.sectionDigests(overlapping: Self.all), sourceLocation: sourceLocation)
        let live = try volume.keyStates(from: 0, through: .max, limit: 1000).filter {
            !$0.isDeleted
        }
        for section in sections {
            let inside = live.filter { section.keys.contains($0.key) }
            let scanned = Digest(
                sum: inside.reduce(0) { $0 &+ $1.digestTerm }, files: UInt64(inside.count))
            #expect(section.digest == scanned, "\(section.keys)", sourceLocation: sourceLocation)
        }
        #expect(sections.reduce(0) { $0 + $1.files } == live.count, sourceLocation: sourceLocation)
        return sections
    }

    @Test func sectionsFollowEveryChange() throws {
        var random = Seed("sections")
        let bench = Bench()
        bench.sync = .none
        var volume = try bench.createReplicated()
        defer { volume.close() }
        try volume.checkpoint()
        for round in UInt64(1)...300 {
            let key = Self.keys.randomElement(using: &random) ?? 1
            switch random.next() % 40 {
            case 0: try volume.compactAndCommit()
            case 1:
                volume.close()
                volume = try bench.open().volume
            case 2...8: try volume.checkpoint()
            case 9...16 where try volume.get(key) != nil: try volume.drop(key)
            default: try volume.put(key, NeedleContent(seed: round, size: 8))
            }
            try check(volume)
        }
    }

    @Test func replicasHaveTheSameSectionsInWhateverOrderTheyGotTheirFiles() throws {
        let benches = [Bench(), Bench(), Bench()]
        let volumes =
            try benches.prefix(2).map { try $0.createReplicated() } + [benches[2].create()]
        defer { withExtendedLifetime(benches) { for volume in volumes { volume.close() } } }
        for (volume, keys) in zip(volumes, [Self.keys, Self.keys.reversed(), Self.keys]) {
            for (place, key) in keys.enumerated() {
                try volume.put(key, NeedleContent(seed: key & 0xffff, size: 8))
                if place % 4 == 0 { try volume.checkpoint() }
            }
            try volume.prepareFingerprints()
            try volume.checkpoint()
        }
        let sections = try volumes.map { try check($0) }
        #expect(sections[0].map(\.keys.upperBound) == Self.ends + [.max])
        #expect(sections[1] == sections[0] && sections[2] == sections[0])
    }

    @Test(arguments: [true, false])
    func aScrubRestoresSectionsThatAreOutOfDateOrDamaged(isOutOfDate: Bool) throws {
        let bench = Bench()
        let volume = try bench.createReplicated()
        defer { volume.close() }
        for key in Self.keys { try volume.put(key, NeedleContent(seed: key & 0xffff, size: 8)) }
        try volume.checkpoint()
        let index = volume.currentIndex
        try index.environment.write { transaction throws(LMDBError) in
            // An earlier release leaves the row behind that names the checkpoint.
            if isOutOfDate { return try transaction.put16(0, 1, for: 4, in: index.meta) }
            let row = MetaRow(
                letter: SectionRows.letter, key: Self.ends[1], words: (0, 0), check: 0)
            try row.remove(from: index.meta, transaction)
        }
        try volume.drop(Self.ends[2])
        try volume.checkpoint()
        #expect(volume.sectionDigests(overlapping: Self.all) == nil)
        try volume.verifyRecords()
        #expect(try check(volume).count == Self.ends.count + 1)
    }
}
