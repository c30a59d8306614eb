import Model

/// The records of a names volume that the standby does not get until it has their chunks.
///
/// The list holds only keys. A record is read again when its turn comes, since it may have changed.
struct WaitingNames: Sendable {
    struct Entry: Sendable {
        /// The standby has this key's changes from before this time; `nil` if that is unknown.
        var syncedAt: Duration?
        /// When the key began to wait.
        let since: Duration
        /// The tag of the version that was read last.
        var tag: UInt64
        /// The last of its chunks that the standby lacked, whose arrival ends the wait.
        var chunk: FileID
        /// When to read the record again, although that chunk has not arrived.
        var retryAt: Duration
        /// Whether the source lacked the chunks too.
        var isLost: Bool
    }

    /// The maximum number of entries.
    static let limit = 1 << 16

    var entries: [NeedleKey: Entry] = [:]
    /// Whether records were skipped because the list was full, so that only a comparison finds them.
    var hasOverflowed = false
    /// The start of the last pass, unless that has left other changes than the entries behind.
    var passedAt: Duration?

    var isEmpty: Bool { entries.isEmpty && !hasOverflowed }

    /// Whether so few records wait that a comparison for the skipped ones is worth its cost.
    var needsComparison: Bool { hasOverflowed && entries.count <= Self.limit / 16 }

    /// Returns up to when the standby has all changes, after a pass that began at `time`.
    func syncedAt(afterPassAt time: Duration) -> Duration? {
        guard !hasOverflowed else { return nil }
        return entries.values.reduce(time) { earliest, entry in
            earliest.flatMap { earliest in entry.syncedAt.map { min(earliest, $0) } }
        }
    }

    /// Forgets what a comparison finds anew, which may be changes of any age.
    mutating func beginComparison() {
        hasOverflowed = false
        passedAt = nil
        for key in Array(entries.keys) { entries[key]?.syncedAt = nil }
    }
}
