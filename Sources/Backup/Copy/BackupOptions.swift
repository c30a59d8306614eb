package import Model

/// The options of a backup run.
package struct BackupOptions: Sendable {
    /// The default number of generations (numbered backups) to keep for each volume.
    package static let defaultGenerations = 7

    package var scope = VolumeScope()
    package var generations: Int?
    /// The transfer rate limit, or 0 for none.
    package var bytesPerSecond = 0
    /// Whether to copy all data again instead of sharing it with earlier generations.
    package var isFull = false
    /// Whether to use the directory even if it seems to belong to another cluster.
    package var rebinds = false
    /// Overrides for a volume server that serves the backup directory; a restore ignores them.
    package var replication: ReplicaPlacement?
    package var ttl: TimeToLive?
    /// The pause before a volume is tried again.
    var retryPause = Duration.milliseconds(500)
    /// The interval between syncs of a transfer, which bounds the work lost to an interruption.
    var syncInterval = Duration.seconds(1)

    package init() {}
}
