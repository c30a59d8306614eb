import Model

/// What changed in volumes that other servers copy from here.
///
/// Who copies a volume is told of changes when the master names it as a replica, and the other replicas may
/// go on with an older answer for a while. What is changed until then may pass it by, so it is
/// remembered, and made a hint when the new replica is known.
struct CopiedVolumes {
    /// Files remembered for a copy; with more it has to be made anew.
    static let fileLimit = 1 << 17
    /// How long after its data was sent a new replica is waited for: it reads all of it for its index.
    static let waitTime = Duration.seconds(1800)
    /// How long after a new replica is known others may not know it: as long as they use an answer of the
    /// master, and a change takes.
    static let settleTime = LocationCache.usableTime + CopyMessage.timeout

    private struct Copy {
        /// Requests for its data under way.
        var sending = 0
        /// When it is not waited for any more; `nil` before its data was sent.
        var until: ContinuousClock.Instant?
        /// This server tells it of the changes that it leads.
        var isKnown = false
        /// Files that changed, and are no hints yet.
        var changed: Set<FileID> = []
        var hasTooMany = false

        mutating func change(_ id: FileID, isLeader: Bool) {
            guard !(isLeader && isKnown) else { return }
            guard changed.count < CopiedVolumes.fileLimit else { return hasTooMany = true }
            changed.insert(id)
        }
    }

    /// What new replicas may lack.
    struct Finding: Equatable {
        var files: Set<FileID> = []
        /// Those that may lack more than that.
        var incomplete: [String] = []
    }

    /// By volume, and by the address of who copies it.
    private var copies: [VolumeID: [String: Copy]] = [:]

    /// The volumes that are copied, or were a short time ago.
    var volumes: [VolumeID] { Array(copies.keys) }

    /// A server asks for data of a volume.
    mutating func begin(_ volume: VolumeID, to address: String) {
        copies[volume, default: [:]][address, default: Copy()].sending += 1
    }

    /// It has the data, or gave up.
    mutating func end(_ volume: VolumeID, to address: String, now: ContinuousClock.Instant) {
        copies[volume]?[address]?.sending -= 1
        copies[volume]?[address]?.until = now + CopiedVolumes.waitTime
    }

    /// A file is being changed; `isLeader`: this server tells the other replicas.
    mutating func change(_ id: FileID, isLeader: Bool) {
        // an array: with a view of the keys alive each change would copy all that is remembered
        guard let addresses = copies[id.volume].map({ Array($0.keys) }) else { return }
        for address in addresses {
            copies[id.volume]?[address]?.change(id, isLeader: isLeader)
        }
    }

    /// The master says who holds a volume now.
    mutating func meet(_ locations: [String], of volume: VolumeID, now: ContinuousClock.Instant)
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
