package import Model

/// What a backup is asked to do.
package struct BackupOptions: Sendable {
    /// Generations of each volume that are kept unless the directory remembers another number.
    package static let usualGenerations = 7

    package var scope = VolumeScope()
    package var generations: Int?
    /// 0 is no limit.
    package var bytesPerSecond = 0
    /// Whether nothing is taken over from earlier generations.
    package var isFull = false
    /// Whether the directory is continued even if it seems to belong to another cluster.
    package var rebinds = false
    /// Settings for a server that opens the backup directory; a restore does not use them.
    package var replication: ReplicaPlacement?
    package var ttl: TimeToLive?
    /// The pause before a volume is tried again.
    var retryPause = Duration.milliseconds(500)
    /// How much of a transfer an interruption can cost.
    var syncInterval = Duration.seconds(1)

    package init() {}
}
