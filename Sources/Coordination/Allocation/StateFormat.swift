/// What a master must understand to read the replicated state and its log.
///
/// The format rises only with the first use of a feature, so that an upgrade can be undone until
/// then. It never falls, because the log and disconnected servers may still show that use.
package enum StateFormat: UInt8, Sendable, Comparable, CaseIterable {
    /// Release 0.1 reads this format.
    case basic = 0
    /// Release 0.2 reads this format.
    case catalog = 1
    /// Release 0.3 reads this format.
    case erasureCoding = 2
    /// Release 0.4 reads this format.
    case rules = 3
    case sites = 4
    /// Release 0.5 reads this format.
    case tiers = 5
    /// The first bucket needs this format, and so does a rule with `writableVolumes`.
    ///
    /// Release 0.5 could decode a bucket's rows, but would apply rules and commands to its names.
    case buckets = 6

    package static let newest = StateFormat.buckets

    /// Orders formats by age.
    package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
}
