/// Where a volume that is no longer stored as full replicas has its files.
///
/// Backups store the raw values.
package enum BaseKind: String, Codable, Sendable {
    /// The volume is erasure-coded.
    case shards
    /// The volume is tiered.
    case objects
}
