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
    /// The replication setting to write into the saved volumes instead of their own.
    ///
    /// Like `ttl`, it matters only if a volume server serves the backup directory. A restore
    /// ignores both.
    package var replication: ReplicaPlacement?
    package var ttl: TimeToLive?
    /// How long unreachable volumes are tried again, once the others are saved; `nil` for one try.
    package var patience: Duration?
    /// Returns whether the cluster knows of objects without data in a bucket.
    package var lacksData: @Sendable (BucketName) async -> Bool = { _ in false }
    /// The pause before each such round, which is enough for an ordinary election.
    var roundPause = Duration.seconds(2)
    /// The pause before a volume is tried again.
    var retryPause = Duration.milliseconds(500)
    /// The interval between syncs of a transfer, which bounds the work lost to an interruption.
    var syncInterval = Duration.seconds(1)

    package init() {}
}
