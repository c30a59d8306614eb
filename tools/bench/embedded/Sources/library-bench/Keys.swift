/// The keys under which an engine stores the values with the numbers from 1 on.
struct Keys: Sendable {
    /// About the number of keys with one prefix.
    static let perPrefix: UInt64 = 200

    /// Whether the keys are random strings, such as `1f/9e3779b97f4a7c15`, instead of the numbers.
    let areStrings: Bool
    private let prefixCount: UInt64

    init(areStrings: Bool, count: UInt64) {
        self.areStrings = areStrings
        prefixCount = max(1, count / Self.perPrefix)
    }

    var prefixes: [String] { (0..<prefixCount).map { String($0, radix: 16) + "/" } }

    func text(_ number: UInt64) -> String {
        guard areStrings else { return String(number) }
        var hash = number &* 0x9e37_79b9_7f4a_7c15
        hash = (hash ^ hash >> 31) &* 0xbf58_476d_1ce4_e5b9
        hash ^= hash >> 29
        // Formatting by hand keeps the benchmark's own time out of the figures.
        return String(unsafeUninitializedCapacity: 33) { text in
            var length = 0
            func append(_ value: UInt64, digits: Int) {
                for place in (0..<digits).reversed() {
                    let digit = UInt8(value >> UInt64(4 * place) & 15)
                    text[length] = digit + (digit < 10 ? 48 : 87)
                    length += 1
                }
            }
            let prefix = hash % prefixCount
            append(prefix, digits: max(1, (67 - prefix.leadingZeroBitCount) / 4))
            text[length] = UInt8(ascii: "/")
            length += 1
            append(hash, digits: 16)
            return length
        }
    }
}
