/// What a master must understand to read the replicated state and its log.
///
/// The raw value is the *format level*. It rises once all masters support the next one, and it never
/// falls, because the log may still have entries of it.
package enum StateFormat: UInt8, Sendable, Comparable, CaseIterable {
    /// The format of release 0.7, which is written until all masters can read the next one.
    case positional = 6
    /// The messages of `master_state.proto`.
    case numbered = 7

    package static let oldest = StateFormat.positional
    package static let newest = StateFormat.numbered

    /// Orders formats by age.
    package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}
