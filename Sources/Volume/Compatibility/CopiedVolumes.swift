import Model

/// Tracks the files that change while other servers copy a volume from this one.
///
/// The copying server (the target) receives no writes or deletes until the master lists it as a
/// location of the volume. Servers that have cached the old locations leave it out for a while
/// longer. Once the target is listed, each file that changed in the meantime gets a hint, so that
/// the file is sent to the target. Guarded by the lock of ``HintLog``.
struct CopiedVolumes {
    /// The maximum number of changed files tracked per target.
    ///
    /// If more files change, the operator must copy the volume again.
    static let fileLimit = 1 << 17
    /// How long tracking continues after a transfer, while the target builds its index and the
    /// master does not list it yet.
    static let waitTime = Duration.seconds(1800)
    /// How long tracking continues after the target is listed: the lifetime of a cached lookup,
    /// plus the timeout of a change.
    static let settleTime = LocationCache.usableTime + ReplicaUpload.timeout

    private struct Copy {
        /// The number of transfers in progress.
        var sending = 0
        /// When tracking ends; `nil` until a transfer has ended.
        var until: ContinuousClock.Instant?
        /// Whether the master lists the target, so that this server replicates changes to it.
        var isKnown = false
        /// The changed files that have no hint yet.
        var changed: Set<FileID> = []
        var hasTooMany = false

        mutating func change(_ id: FileID, isLeader: Bool) {
            guard !(isLeader && isKnown) else { return }
            guard changed.count < CopiedVolumes.fileLimit else { return hasTooMany = true }
            changed.insert(id)
        }
    }

    /// The changes that new replicas may have missed.
    struct Finding: Equatable {
        var files: Set<FileID> = []
        /// The addresses of replicas for which too many files changed to track.
        var incomplete: [String] = []
    }

    /// The tracked copies, by volume and target address.
    private var copies: [VolumeID: [String: Copy]] = [:]

    /// The volumes that are being copied, or were copied recently.
    var volumes: [VolumeID] { Array(copies.keys) }

    /// Records the start of a transfer to `address`.
    mutating func begin(_ volume: VolumeID, to address: String) {
        copies[volume, default: [:]][address, default: Copy()].sending += 1
    }

    /// Records that a transfer has finished or failed.
    mutating func end(_ volume: VolumeID, to address: String, now: ContinuousClock.Instant) {
        copies[volume]?[address]?.sending -= 1
        copies[volume]?[address]?.until = now + CopiedVolumes.waitTime
    }

    /// Records a change of a file for each target that may miss it.
    ///
    /// `isLeader` is whether this server is the one that sends the change to the other replicas. If
    /// so, targets that the master already lists receive the change directly, and are skipped.
    mutating func change(_ id: FileID, isLeader: Bool) {
        // Copy the keys, or mutating the dictionary in the loop would copy all tracked files.
        guard let addresses = copies[id.volume].map({ Array($0.keys) }) else { return }
        for address in addresses {
            copies[id.volume]?[address]?.change(id, isLeader: isLeader)
        }
    }

    /// Removes and returns the changes that the targets in `locations` may have missed.
    ///
    /// `locations` are the volume's servers according to the master. This method also forgets the
    /// targets whose tracking period has ended.
    mutating func takeMissedChanges(
        _ locations: [String], of volume: VolumeID, now: ContinuousClock.Instant
    )
        -> Finding
    {
        var finding = Finding()
        for (address, var copy) in copies.removeValue(forKey: volume) ?? [:] {
            if !copy.isKnown, copy.sending == 0, locations.contains(address) {
                copy.isKnown = true
                copy.until = now + CopiedVolumes.settleTime
                if copy.hasTooMany { finding.incomplete.append(address) }
            }
            if copy.isKnown {
                finding.files.formUnion(copy.changed)
                copy.changed = []
            }
            guard copy.sending > 0 || copy.until.map({ now < $0 }) ?? true else { continue }
            copies[volume, default: [:]][address] = copy
        }
        return finding
    }
}
