import Model
import Platform
import ReplicaControl

/// The files of one volume, as numbers.
final class ModelVolume {
    /// The files of one step that have not been deleted.
    private struct Cohort {
        let time: UInt64
        var files: UInt64
    }

    let settings: VolumeInfo
    let users: Scenario.Users
    var replicas: [ModelReplica] = []
    private var cohorts: [Cohort] = []
    /// The files that are neither deleted nor expired.
    private(set) var liveFiles: UInt64 = 0
    private(set) var firstWrite: UInt64?
    private(set) var lastWrite: UInt64 = 0
    /// The largest size that the volume has had since its first file.
    private(set) var peakSize: UInt64 = 0
    /// The exact deletes of the last day whose files a replica still has.
    private var deletes: [Cohort] = []

    init(_ settings: VolumeInfo, _ users: Scenario.Users) {
        self.settings = settings
        self.users = users
    }

    var id: VolumeID { settings.id }
    var liveBytes: UInt64 { liveFiles * users.fileSize }
    var size: UInt64 { replicas.map(\.size).max() ?? 0 }
    var oldestLiveFile: UInt64? { cohorts.first?.time }

    func liveFiles(since time: UInt64) -> UInt64 {
        cohorts.reduce(0) { $0 + ($1.time >= time ? $1.files : 0) }
    }

    /// Returns the share of the volume that was deleted after the Unix second `time`.
    func share(deletedAfter time: UInt64) -> Double {
        Double(files(deletedAfter: time) * (users.fileSize + ModelReplica.tombstoneBytes))
            / Double(max(1, size))
    }

    func files(deletedAfter time: UInt64?) -> UInt64 {
        deletes.reduce(0) { $0 + ($1.time > (time ?? .max) ? $1.files : 0) }
    }

    /// Forgets the deletes through `cutoff`, and returns the log of the others.
    func dropDeletes(through cutoff: UInt64?, size: UInt64) -> DeleteLog {
        deletes.removeAll { $0.time <= (cutoff ?? .max) }
        var log = DeleteLog(finalThrough: cutoff ?? 0)
        for cohort in deletes {
            let bytes = cohort.files * (users.fileSize + ModelReplica.tombstoneBytes)
            log.add(bytes: bytes, at: cohort.time, size: size)
        }
        return log
    }

    /// The share of the volume that a vacuum would drop.
    var garbageShare: Double { 1 - Double(liveBytes + 8) / Double(max(8, size)) }

    func add(_ files: UInt64, now: UInt64) {
        if cohorts.last?.time == now {
            cohorts[cohorts.count - 1].files += files
        } else {
            cohorts.append(Cohort(time: now, files: files))
        }
        liveFiles += files
        firstWrite = firstWrite ?? now
        lastWrite = now
        for replica in replicas { replica.change { $0.records += files } }
        peakSize = max(peakSize, size)
    }

    /// Lets the files end whose time has come within the last `seconds`.
    func age(by seconds: UInt64, now: UInt64, _ random: inout SeededGenerator) {
        switch users.end {
        case .never: break
        case .atRandom:
            delete(
                share: Double(seconds) / Double(users.lifetime), over: seconds, now: now, &random)
        case .byAge, .volumeTTL, .fileTTL:
            let over = cohorts.prefix { $0.time + users.lifetime < now }
            cohorts.removeFirst(over.count)
            for cohort in over {
                end(cohort.files, at: cohort.time + users.lifetime, hasExpired: users.end != .byAge)
            }
        }
    }

    /// Deletes a share of the files, evenly over the `seconds` before `now`.
    func delete(
        share: Double, over seconds: UInt64 = 0, now: UInt64, _ random: inout SeededGenerator
    ) {
        var files: UInt64 = 0
        for index in cohorts.indices {
            let exact =
                Double(cohorts[index].files) * share + Double.random(in: 0..<1, using: &random)
            let count = min(cohorts[index].files, UInt64(exact))
            cohorts[index].files -= count
            files += count
        }
        cohorts.removeAll { $0.files == 0 }
        let recent = files * day / max(day, seconds)
        end(files - recent, at: now - day, hasExpired: false)
        end(recent, at: now, hasExpired: false)
    }

    /// Notes that a replica was rewritten; a volume that is then empty begins anew.
    func noteRewrite() {
        if replicas.allSatisfy({ $0.tombstones == 0 }) { deletes = [] }
        if replicas.allSatisfy({ $0.records == 0 }) {
            firstWrite = nil
            peakSize = 0
        }
    }

    private func end(_ files: UInt64, at time: UInt64, hasExpired: Bool) {
        guard files > 0 else { return }
        liveFiles -= files
        for replica in replicas {
            replica.change { if hasExpired { $0.expired += files } else { $0.tombstones += files } }
        }
        guard !hasExpired else { return }
        deletes = deletes.filter { $0.time + day > time } + [Cohort(time: time, files: files)]
        let bytes = files * (users.fileSize + ModelReplica.tombstoneBytes)
        for replica in replicas {
            replica.deleteLog.add(bytes: bytes, at: time, size: replica.size)
        }
    }
}

/// One replica of a ``ModelVolume``.
final class ModelReplica {
    /// The bytes per file of an index and of a thin replica's table, and those of a tombstone.
    static let indexBytes: UInt64 = 76
    static let rowBytes: UInt64 = 48
    static let tombstoneBytes: UInt64 = 32

    unowned let volume: ModelVolume
    unowned var disk: ModelDisk
    var status: ReplicaStatus
    var replication: ReplicaPlacement
    /// The records of files, and of those the deleted and the expired ones.
    var records: UInt64 = 0
    var tombstones: UInt64 = 0
    var expired: UInt64 = 0
    var revision: UInt16 = 0
    var formerSize: UInt64 = 0
    var deleteLog = DeleteLog()

    init(of volume: ModelVolume, on disk: ModelDisk, openID: OpenID) {
        self.volume = volume
        self.disk = disk
        replication = volume.settings.replication
        status = ReplicaStatus(openID: openID)
        status.hasFingerprints = true
        status.wasActive = true
    }

    var isThin: Bool { status.base != nil }
    var size: UInt64 { 8 + records * volume.users.fileSize + tombstones * Self.tombstoneBytes }
    var localSize: UInt64 {
        isThin ? records * Self.rowBytes + tombstones * Self.tombstoneBytes : size
    }
    var diskBytes: UInt64 { localSize + records * Self.indexBytes }

    /// Changes the replica, and has the next heartbeat report it.
    func change(_ body: (ModelReplica) -> Void) {
        body(self)
        disk.server.changed.insert(volume.id)
        disk.noteChange()
    }

    /// Drops the garbage from before `cutoff`, and switches to `base` if that is given.
    func rewrite(onto base: Encoding?, keepingDeletesAfter cutoff: UInt64?) {
        change { _ in
            let kept = min(tombstones, volume.files(deletedAfter: cutoff))
            formerSize = volume.liveFiles + kept == 0 ? 0 : max(formerSize, size)
            records = volume.liveFiles + kept
            tombstones = kept
            deleteLog = volume.dropDeletes(through: cutoff, size: size)
            expired = 0
            status.base = base
            revision &+= 1
        }
        volume.noteRewrite()
    }
}
