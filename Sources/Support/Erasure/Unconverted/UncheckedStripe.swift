import Glibc
package import Model

/// The same range of several shards that have no checksums, so that only parity reveals damage.
package struct UncheckedStripe {
    private let ratio: ShardRatio
    private var parts: [[UInt8]]
    /// The numbers of the shards that were added.
    package private(set) var present: [Int] = []

    package init(_ ratio: ShardRatio) {
        self.ratio = ratio
        parts = Array(repeating: [], count: ratio.total)
    }

    /// Adds the range of a shard that is not present yet; all ranges must have the same length.
    package mutating func add(_ bytes: [UInt8], of number: Int) {
        parts[number] = bytes
        present.append(number)
    }

    /// Whether no present shard contradicts the others.
    package var isConsistent: Bool { agree(present) }

    /// Drops one or two shards that contradict the rest, if enough remain to prove them wrong.
    package mutating func dropDamaged() {
        let spare = present.count - ratio.data
        guard spare >= 2, !isConsistent else { return }
        var suspects = present.map { [$0] }
        for first in present where spare >= 4 {
            suspects += present.filter { $0 > first }.map { [first, $0] }
        }
        let choices = suspects.map { dropped in present.filter { !dropped.contains($0) } }
        present = choices.first { agree($0) } ?? present
    }

    /// Returns the range of a shard, or `nil` if too few shards are present to compute it.
    package func part(_ number: Int) -> [UInt8]? {
        if present.contains(number) { return parts[number] }
        return present.count < ratio.data ? nil : computing([number], from: present)[number]
    }

    private func agree(_ numbers: [Int]) -> Bool {
        let spare = Array(numbers.dropFirst(ratio.data))
        guard !spare.isEmpty else { return true }
        let computed = computing(spare, from: numbers)
        return spare.allSatisfy {
            unsafe memcmp(computed[$0], parts[$0], parts[$0].count) == 0
        }
    }

    private func computing(_ wanted: [Int], from numbers: [Int]) -> [[UInt8]] {
        var result = parts
        ShardCodec.shared(ratio).compute(
            wanted, from: numbers.prefix(ratio.data).sorted(), in: &result)
        return result
    }
}
