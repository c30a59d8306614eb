/// A server's failure to create a volume, which placement remembers until a creation succeeds there.
///
/// Each attempt uses up a volume id, and may keep uploads waiting, so attempts become rare.
struct CreationFailure: Sendable {
    /// The seconds for which placement avoids the server at first; each further attempt doubles them.
    private static let pause = 10
    private static let doublings = 4
    /// The number of attempts that need no pause if no other server can stand in.
    private static let quickAttempts = 5

    var error: String
    /// The seconds since the last failure.
    var age = 0
    /// The number of volumes that were planned on the server since its first failure.
    var attempts = 0

    /// Whether placement does without the server if it can.
    var isRecent: Bool { age < Self.pause << min(attempts, Self.doublings) }

    /// Whether the server may be tried if uploads would otherwise fail.
    var allowsLastResort: Bool { attempts < Self.quickAttempts || age >= Self.pause }
}
