package import Model

/// The damaged files that one pass has found, including those that the volume's damage list left out.
package struct DamageFindings: Sendable {
    /// The maximum number of ``keys``, which take 8 MiB.
    private static let limit = 1 << 20

    /// The keys of the files that were found first.
    package private(set) var keys: [NeedleKey] = []
    package private(set) var count = 0

    mutating func add(_ key: NeedleKey) {
        count += 1
        if keys.count < DamageFindings.limit { keys.append(key) }
    }
}
