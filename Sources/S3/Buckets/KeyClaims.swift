import BucketMessages
import Model

/// Finds the chunk keys to which more than one object refers.
///
/// Masters that were put back from a snapshot assign keys again. A volume's index has no cookies, so
/// it shows a file for both objects, and reading every chunk would take a seek for each.
struct KeyClaims {
    /// The most groups of 64 keys, which take 16 MiB.
    private static let groupLimit = 750_000

    /// One bit for each key, by the key's group.
    private var claimed: [NeedleKey: UInt64] = [:]
    private var contested: [NeedleKey: UInt64] = [:]
    /// The groups below this one are forgotten; a snapshot repeats only recent keys, which are the largest.
    private var firstGroup: NeedleKey = 0

    var hasContestedKeys: Bool { !contested.isEmpty }

    mutating func add(_ record: NameRecord) {
        for key in record.ownedChunks.lazy.flatMap(\.keys) where key / 64 >= firstGroup {
            let bit: UInt64 = 1 << (key % 64)
            let known = claimed[key / 64] ?? 0
            if known & bit != 0 { contested[key / 64, default: 0] |= bit }
            claimed[key / 64] = known | bit
            if claimed.count == Self.groupLimit { forgetLowerHalf() }
        }
    }

    private mutating func forgetLowerHalf() {
        let first = claimed.keys.sorted()[claimed.count / 2]
        firstGroup = first
        claimed = claimed.filter { $0.key >= first }
        contested = contested.filter { $0.key >= first }
    }

    func isContested(_ record: NameRecord) -> Bool {
        record.ownedChunks.lazy.flatMap(\.keys).contains { key in
            (contested[key / 64] ?? 0) & (1 << (key % 64)) != 0
        }
    }
}
