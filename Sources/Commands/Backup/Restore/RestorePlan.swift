import AdminClient
import ClusterClient
import Model
import Needles
import Platform
import ReplicaControl

/// The order in which a restore takes its volumes, and the leader's estimate of whether they fit.
struct RestorePlan {
    private(set) var backups: [VolumeBackup]
    /// The volumes that the restore is going to create.
    private var absent: [VolumeID: ArrivingVolume] = [:]
    /// The size of the volumes to create.
    private var totalBytes: UInt64 = 0
    /// The size of the volumes whose creation has begun.
    private var begunBytes: UInt64 = 0
    private var forecast = RoomForecast()
    private let run: RestoreRun

    init(_ backups: [VolumeBackup], for run: RestoreRun) async {
        self.backups = backups
        self.run = run
        for backup in backups where await isToBeCreated(backup) {
            absent[backup.volume] = ArrivingVolume(backup, run.options)
        }
        do {
            if !absent.isEmpty { try await estimate() }
        } catch {
            forecast = RoomForecast()
            run.reader.directory.console.notice("cannot tell whether the volumes fit: \(error)")
        }
        totalBytes = absent.values.reduce(0) { $0 &+ $1.bytes }
        // Without its names, a bucket's data would be an ordinary collection.
        self.backups.sort { $0.name.copyOrder.0 < $1.name.copyOrder.0 }
    }

    func creates(_ id: VolumeID) -> Bool { absent[id] != nil }

    private func isToBeCreated(_ backup: VolumeBackup) async -> Bool {
        do {
            guard let row = try await run.target.volume(backup.volume) else { return true }
            return !row.hasMembers && !row.mayHaveNewerFiles(run.options)
        } catch {
            // The error is ignored, because the restore of this volume will meet it again, and
            // report it.
            return false
        }
    }

    /// Asks the leader whether the absent volumes fit, after applying `change` to each.
    private func ask(_ change: (inout ArrivingVolume) -> Void = { _ in }) async throws
        -> RoomForecast
    {
        var volumes = absent.values.sorted { $0.id < $1.id }
        for index in volumes.indices { change(&volumes[index]) }
        return try await run.target.forecastRoom(for: volumes)
    }

    /// Gets the leader's estimate, and puts the volumes with steps first.
    ///
    /// Finding a volume's age takes a scan, so that is done only if the volumes would not fit
    /// without their rules' steps.
    private mutating func estimate() async throws {
        forecast = try await ask()
        if !forecast.shortage.isEmpty { try await estimateWithAges() }
        let first = forecast.withSteps
        backups =
            backups.filter { first.contains($0.volume) }
            + backups.filter { !first.contains($0.volume) }
    }

    private mutating func estimateWithAges() async throws {
        let mayShrink = try await ask { $0.ageSeconds = nil }.withSteps
        for backup in backups
        where absent[backup.volume] != nil
            && (mayShrink.contains(backup.volume) || !backup.ttl.isEmpty)
        {
            let volume = try? run.reader.open(backup)
            let isSkipped = try !backup.ttl.isEmpty && volume?.image.hasFiles() == false
            absent[backup.volume] = isSkipped ? nil : volume.map { ArrivingVolume($0, run.options) }
        }
        forecast = try await ask()
    }

    /// Says which rules the cluster lacks and whether the volumes fit, and throws if they certainly
    /// do not.
    ///
    /// The restore does not apply the saved rules itself, because they may start jobs.
    func check(missingRules: [CollectionRule]) throws {
        let console = run.reader.directory.console
        let warning = forecast.warning(about: run.target.name)
        let lack = "the cluster lacks \(Quantity.count(missingRules.count, "rule")) of the backup"
        let command = run.commands.weed(
            "collection set -from=\(SavedRules(in: run.reader.directory).path.shellWord)")
        let rulesMayHelp = warning != nil && missingRules.contains(where: \.hasLifeCycle)
        if !missingRules.isEmpty, !rulesMayHelp {
            console.notice("\(lack): after the restore, run \(command)")
        }
        guard var text = warning else { return }
        if rulesMayHelp {
            text =
                "\(lack), which may let its volumes fit: run \(command), and then the restore again. "
                + "Without that, \(text)"
        }
        guard forecast.isCertain, !run.options.isPartial else { return console.notice(text) }
        throw ClientFailure("\(text). Nothing was restored; -partial restores the volumes that fit")
    }

    /// Notes that a volume begins, and returns the size of all that had not begun, itself included.
    mutating func begin(_ id: VolumeID) -> UInt64 {
        defer { begunBytes &+= absent[id]?.bytes ?? 0 }
        return totalBytes &- begunBytes
    }
}

extension ArrivingVolume {
    /// Describes a volume that has not been scanned, as one whose age makes no step due.
    fileprivate init(_ backup: VolumeBackup, _ options: RestoreOptions) {
        self.init(
            id: backup.volume, collection: backup.collection, bytes: backup.content?.length ?? 0,
            files: 0)
        ageSeconds = 0
        sourceBase = backup.content?.base
        replication = options.replication ?? backup.info.replication
        diskType = DiskTypeName.inner(options.diskType ?? backup.diskType)
    }

    /// Describes a scanned volume, with its files and its age.
    init(_ volume: VerifiedVolume, _ options: RestoreOptions) {
        self.init(volume.backup, options)
        let now = WallClock.seconds
        liveBytes = volume.image.liveBytes
        files = volume.image.fileCount
        ageSeconds = now - min(now, volume.image.lastWrite)
    }
}
