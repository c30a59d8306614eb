/// A small document that the masters store for one of their features.
///
/// A forced recovery of the masters clears all notes.
package enum MasterNote: UInt32, Sendable, CaseIterable {
    /// What is known of the other site of a mirror.
    case site = 1
    /// The results of backups.
    case backups = 2
    /// The S3 gateways that have reported.
    case gateways = 3
    /// One byte while masters that have replaced lost ones wait for volume servers; 0.7 cannot read it.
    case lostMasters = 4

    /// The maximum size of a note in bytes.
    package static let sizeLimit = 128 << 10
}
