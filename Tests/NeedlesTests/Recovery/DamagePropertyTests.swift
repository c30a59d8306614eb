import Bytes
import Glibc
import Needles
import TestSupport
import Testing

/// Damage anywhere, followed by any sequence of operations, gives the right bytes or an error for the damaged file
/// and the right bytes for all others.
///
/// `WEED_TEST_SEED` repeats a run, or begins with the case that failed; `WEED_DAMAGE_CASES` sets how many there are.
@Suite struct DamagePropertyTests {
    private let pool = {
        var noise = Seed(value: 1)
        var pool = ByteBuffer()
        // no zeros: a zeroed range always changes something
        while pool.readableBytes < DamageCase.largestFile + 65_536 {
            pool.writeInteger(noise.next() | 0x0101_0101_0101_0101)
        }
        return pool
    }()

    @Test(arguments: [
        // A copy lacked the tombstone of a file with a broken metadata CRC, which a rebuild brought
        // back.
        (182_832_486_972_220, false),
        // The lost cookie of a damaged and deleted file in the base blocked its key.
        (174_805_590_172_771, true),
        // The first record lost its key, and the rebuild reported no gap.
        (174_805_590_177_011, true),
        // The copy of a volume that had lost every file reported no loss.
        (265_160_096_608_469, false),
        // Damage ran from the first record into the key of the second, and no gap was reported.
        (71_437_376_306_741, false),
        // A compaction copied a record without a time, which hid the envelopes after it.
        (880_000_001_555, false),
        // A damaged size in the last record made the volume look like one of format version 2.
        (660_000_000_508, false),
    ])
    func seedsThatFailedOnceHold(seed: UInt64, isThin: Bool) throws {
        let run = try DamageCase(seed: seed, pool: pool, isThin: isThin)
        defer { run.volume.close() }
        try run.play()
    }

    @Test(arguments: [false, true]) func damageNeverBecomesData(isThin: Bool) throws {
        let first = Seed("damage property").value
        let given = unsafe getenv("WEED_DAMAGE_CASES").flatMap {
            unsafe UInt64(String(cString: $0))
        }
        var errors = 0
        for seed in first..<first + (given ?? 40) {
            let run = try DamageCase(seed: seed, pool: pool, isThin: isThin)
            do {
                try run.play()
            } catch {
                Issue.record("WEED_TEST_SEED=\(seed): \(error)\n\(run.log.joined(separator: "\n"))")
            }
            run.volume.close()
            errors += run.sawError ? 1 : 0
        }
        print("damage property: \(errors) cases had a file that could not be read")
        #expect(errors > 0 || given != nil || isThin)
    }
}
