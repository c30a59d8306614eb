import Bytes
import Glibc
import Model
import Platform
import Synchronization
import TestSupport
import Testing

@testable import DiskSupport
@testable import Needles

/// Gives the same damaged data file to every reader, and compares each with an index rebuild.
///
/// `WEED_TEST_SEED` repeats a run, and `WEED_DAMAGE_CASES` sets the number of cases.
@Suite struct ReaderAgreementTests {
    @Test(arguments: [
        // In a copy, a damaged record had taken the key of an intact file.
        1490, 24459,
        // A rebuild of a copy skipped a delete without a metadata CRC, or found a deleted file in
        // damage.
        20432, 24269,
        // An extraction trusted the changed key of the first record.
        22362,
        // A changed size made a rebuild skip intact records, which it must report as a gap.
        24601,
        // A copy appended a record without a time, which hid the envelopes after it.
        50278,
        // A changed size led to the first record that a copy had appended, past intact ones.
        258_523_215_501_418,
        // An extraction left a gap before a record with a changed time, at which no scan resumes.
        231_447_632_131_431,
    ])
    func seedsThatFailedOnceHold(seed: UInt64) throws { try DamagedVolume(seed: seed).check() }

    @Test func everyReaderAgreesWithARebuild() throws {
        let first = Seed("reader agreement").value
        let given = unsafe getenv("WEED_DAMAGE_CASES").flatMap {
            unsafe UInt64(String(cString: $0))
        }
        for seed in first..<first + (given ?? 25) { try DamagedVolume(seed: seed).check() }
    }
}

/// A random history with damage, and what an index rebuild makes of it.
private struct DamagedVolume {
    private enum File: Equatable {
        case intact(checksum: UInt32)
        case damaged
    }

    private static let keys: ClosedRange<NeedleKey> = 1...5

    /// The damaged data file, with the index from before the damage.
    private let bench: Bench
    private let bytes: [UInt8]
    private let rows: [UInt8]
    /// The append times before the damage.
    private let times: [UInt64]
    private let note: Comment
    /// The files before the damage, and after a rebuild.
    private let written, rebuilt: [NeedleKey: File]
    /// The ids in the rebuild's messages about damaged records.
    private let named: [Substring]
    private let hasGap: Bool

    init(seed: UInt64) throws {
        var random = Seed(value: seed)
        let ticks = Counter()
        bench = Bench(clock: { 1_700_000_000_123_456_789 + UInt64(ticks.next()) * 1_000_033 })
        bench.sync = .none
        let volume = try bench.create()
        for _ in 0..<10 {
            let key = NeedleKey.random(in: Self.keys, using: &random)
            if random.next() % 3 == 0, try volume.get(key) != nil {
                try volume.drop(key)
            } else {
                try volume.put(
                    key, pattern(random.next() >> 1, .random(in: 1...700, using: &random)))
            }
        }
        // The last record stays intact, because only some readers can rule out a torn write.
        try volume.put(1000, [1])
        written = try Self.files(of: volume)
        var index = try volume.legacyIndex()
        var rows = [UInt8]()
        while let piece = try index.next() { rows += piece }
        volume.close()

        let all = try records(bench)
        var bytes = try bench.scratch.bytes("1.dat")
        let padding = Padding.allCases[max(0, Int.random(in: -2...3, using: &random))]
        padding.apply(to: &bytes, all)
        let first = Int.random(in: 0..<9, using: &random)
        let damage = all[first...first + Int(random.next() % 2)].map {
            Self.damage($0, in: &bytes, before: Int(all[10].offset), &random)
        }
        try bench.scratch.write("1.dat", bytes)
        self.bytes = bytes
        self.rows = rows
        times = all.map(\.appendedAt)
        note = "WEED_TEST_SEED=\(seed): padding \(padding), \(damage)"

        let bare = Bench()
        try bare.scratch.write("1.dat", bytes)
        let (reference, report) = try bare.open()
        defer { withExtendedLifetime(bare) { reference.close() } }
        rebuilt = try Self.files(of: reference)
        hasGap = reference.lostBytes > 0
        named = Self.names(in: report.damages)
    }

    /// Flips a bit or overwrites a range, most often near the ends of a record.
    private static func damage(
        _ record: ScannedRecord, in bytes: inout [UInt8], before limit: Int, _ random: inout Seed
    ) -> String {
        let whole = Int(record.offset)..<Int(record.end)
        let zone = [whole.prefix(20), whole.suffix(24), whole][Int(random.next() % 3)]
        let start = Int.random(in: zone, using: &random)
        let range = (start..<limit).prefix([1, 1, 1, 4, 30, 512][Int(random.next() % 6)])
        let isZeroed = range.count > 1 && random.next() % 2 == 0
        for place in range { bytes[place] = isZeroed ? 0 : bytes[place] ^ 1 << (random.next() % 8) }
        return "\(isZeroed ? "zeroed" : "changed") \(range) of \(record.header.id) at \(whole)"
    }

    private static func names(in messages: [String]) -> [Substring] {
        messages.filter { $0.contains("a record of file") }
            .compactMap { $0.split(separator: " ").last }
    }

    /// Reads the record at an entry without regard to its cookie, which the damage may have changed.
    private static func file(_ key: NeedleKey, _ entry: IndexEntry, in data: DataFile) -> File {
        var scanner = RecordScanner(
            data, from: entry.offset, to: entry.offset + data.length(size: entry.size))
        guard case .record(let record) = try? scanner.next(), record.header.id == key,
            record.header.size == entry.size
        else { return .damaged }
        return .intact(checksum: record.checksum)
    }

    private static func files(of volume: Volume) throws -> [NeedleKey: File] {
        try keys.reduce(into: [:]) { files, key in
            guard let (generation, entry) = try volume.locate(key), !entry.isDeleted else { return }
            files[key] = file(key, entry, in: generation.data)
        }
    }

    private func open() throws -> DataFile {
        try DataFile(volume: 1, opening: PosixDisk().open(bench.paths.data, .read))
    }

    func check() throws {
        try checkBackup()
        try checkComparison()
        try checkInspection()
        try checkEncoding()
        try checkExtraction()
        try checkCopy()
    }

    /// A backup names the same files, and differs only in files that it calls possibly outdated.
    private func checkBackup() throws {
        let image = try VolumeImage(bench.paths.data, volume: 1, length: .max)
        #expect(image.doubtfulEnd > 0 || !hasGap, note)
        for key in Self.keys {
            let isNamed = image.damaged.contains { $0.key == key }
            if let expected = rebuilt[key] { #expect(isNamed == (expected == .damaged), note) }
            let file = try image.file(key)
            guard (file?.range.lowerBound ?? 0) >= image.doubtfulEnd else { continue }
            #expect((file == nil) == (rebuilt[key] == nil), note)
            guard let needle = file?.needle, !isNamed else { continue }
            #expect(rebuilt[key] == .intact(checksum: needle.checksum), note)
        }
    }

    private func checkComparison() throws {
        var contents = try VolumeContents(directory: bench.scratch.path, name: bench.name)
        var compared: [NeedleKey: File] = [:]
        while let (change, isDamaged) = try contents.nextIncludingDamaged() {
            guard Self.keys.contains(change.key) else { continue }
            let file: File = isDamaged ? .damaged : .intact(checksum: change.checksum)
            compared[change.key] = change.isDelete ? nil : file
        }
        #expect(compared == rebuilt, note)
    }

    private func checkInspection() throws {
        let found = try IndexInspector(directory: bench.scratch.path, name: bench.name).verify()
        #expect(Self.names(in: found.problems) == named, note)
    }

    /// The table has the same record for every file; a rebase deletes the files that it has besides.
    private func checkEncoding() throws {
        let bases = MemoryBases()
        let encoding = bases.add(bytes, startedAt: 1)
        let data = try open()
        let table = try TableScan.run(
            BaseReader(encoding, of: 1, source: bases.provider(bench.name, encoding)),
            data.superBlock, paths: bench.paths, on: PosixDisk()
        ) { _ in }
        for (key, expected) in rebuilt {
            let row = try table.row(key)
            let encoded = row.map {
                Self.file(key, IndexEntry(offset: $0.offset, size: $0.header.size), in: data)
            }
            #expect(encoded == expected && (expected != .damaged || row?.isDamaged == true), note)
        }
    }

    private func checkExtraction() throws {
        let bases = MemoryBases()
        let target = Bench()
        let encoding = bases.add(bytes, startedAt: 1)
        let extracted = try Volume.build(
            paths: target.paths, environment: target.environment, diskID: 0, diskType: ""
        ) { try $0.extract(bases.provider(bench.name, encoding), encoding, acceptsLoss: true) }
        defer { withExtendedLifetime(target) { extracted.close() } }
        #expect(try Self.files(of: extracted) == rebuilt, note)
        #expect(extracted.lostBytes > 0 || !hasGap, note)
    }

    /// A copy has the source's index too, so it knows every file, even after it has lost its own.
    private func checkCopy() throws {
        let target = Bench()
        let copy = try DetachedCopy(
            in: target.scratch.path, bench.name, start: 0, keeping: 0, on: PosixDisk())
        try copy.write(bytes, at: 0)
        try copy.writeIndex(rows, at: 0)
        var origin = CopyOrigin()
        origin.indexedLength = UInt64(bytes.count)
        origin.gaps = .init(bytes: 0, isReadOnly: false)
        let damaged = try copy.check(origin)
        _ = try copy.finish(at: target.paths.data, replication: .single, ttl: .none)
        let volume = try target.open().volume
        defer { withExtendedLifetime(target) { volume.close() } }
        let copied = try Self.files(of: volume)
        // A changed key can add a file that was never written, which no reader can tell.
        let known = try IndexInspector(directory: bench.scratch.path, name: bench.name).index
        for key in Self.keys {
            guard let entry = try known.lookup(key) else { continue }
            if entry.isDeleted || damaged.contains(key) {
                #expect(copied[key] == (entry.isDeleted ? nil : .damaged), note)
            } else if copied[key] != written[key] {
                // A gap can cover intact records, which only the lost index could find.
                let isInGap = copied[key] == rebuilt[key] && volume.mayBeOutdated(key)
                if isInGap, copied[key] != .damaged { continue }
                // A copy keeps a readable file whose append time is damaged. A rebuild rejects that
                // record, and must then refuse the file.
                let time = try open().frame(at: entry.offset)?.appendedAt
                #expect(!times.contains(time ?? 0), note)
                #expect(copied[key] == .damaged || volume.mayBeOutdated(key), note)
            }
        }
    }
}
