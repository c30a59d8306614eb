package import Model

/// A delete without effect that says how far the records of a names volume tell its history.
///
/// The marks are in the data file, so that they go wherever the records go: into a copy, a backup
/// or a rebuilt index. The raw value is the record's cookie; see `docs/internals/format.md`.
package enum HistoryMark: UInt32, Sendable {
    /// The following records were appended as their changes happened.
    case witnessed = 1
    /// The following records come from another replica, which may have had versions in between.
    case copied = 2
    /// No compaction has dropped a record that was appended after this one.
    case complete = 3
    /// The clock was set back, so neither earlier records nor the following ones have their true times.
    case misdated = 4

    /// The key of all marks, which no file of a names volume has.
    package static let key: NeedleKey = (1 << 63) + (1 << 14) - 1

    /// Returns the first append time that can follow a volume's newest record.
    static func time(after lastAppend: UInt64) -> UInt64 {
        max(lastAppend, RecordScanner.earliestTime) + 1
    }
}
