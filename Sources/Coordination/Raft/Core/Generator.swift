/// The SplitMix64 generator (Steele, Lea, Flood 2014), which is reproducible on every platform.
struct SplitMix64: Sendable, RandomNumberGenerator {
    private var state: UInt64

    init(seed: UInt64) { state = seed }

    mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var mixed = state
        mixed = (mixed ^ mixed >> 30) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ mixed >> 27) &* 0x94D0_49BB_1331_11EB
        return mixed ^ mixed >> 31
    }

    /// Returns a random number in `low..<high`, or `low` if the range is empty.
    mutating func number(from low: UInt64, to high: UInt64) -> UInt64 {
        guard high > low else { return low }
        return low + next() % (high - low)
    }
}
