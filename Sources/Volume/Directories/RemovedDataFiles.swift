import Log
import Model
import Needles
import Platform
import Replication
import Sockets
import Locks
import ReplicaControl

/// Finds the open volumes of one directory whose data file was unlinked, and which will be lost
/// when they are closed.
///
/// The check looks at the volumes that a ``RemovalWatch`` names, and at those that have changed or
/// were swept. Without inotify, the sweep finds a removal later. The check also creates missing
/// `.replica` (membership state) files, forgets duplicates that have been removed from disk, and
/// keeps ``SavedRecords`` current.
final class RemovedDataFiles: Sendable {
    private let number: Int
    private let service: VolumeService
    private let feed: ChangeFeed
    private let watch = Mutex<RemovalWatch?>(nil)
    private let hasWarned = Atomic(false)

    init(in directory: Int, of service: VolumeService) {
        number = directory
        self.service = service
        feed = service.store.makeChangeFeed(directory: directory)
    }

    /// Returns a message for each volume whose data file is known to be gone; blocks.
    func run() -> [String] {
        let store = service.store
        let settings = service.configuration.store
        guard store.isInService(number) else { return [] }
        store.forgetRemovedDuplicates(in: number)
        let removed = watch.withLock { $0 }?.takeNames()
        let suspects = suspects(among: removed)
        let mayHaveChanged = removed?.contains {
            $0.hasSuffix(".dat") || VolumeName(savedRecords: $0) != nil
        }
        let volumes = store.volumes(suspects.union(feed.take()), inDirectory: number)
        let displacing = volumes.count { $0.takeNewDisplacedRecords() }
        if mayHaveChanged != false || displacing > 0,
            service.savedRecords.update(settings.directories[number].path, on: settings.disk)
        {
            service.reportSoon()
        }
        return volumes.compactMap { volume in
            service.replicas.claim(volume)
            let name = VolumeName(collection: volume.collection, id: volume.id)
            // Check the store again to rule out a volume that was deleted or moved meanwhile.
            guard !settings.disk.exists("\(settings.directories[number].path)/\(name).dat"),
                !store.isSwitching(volume.id), store.volume(volume.id) === volume
            else { return nil }
            // The volume stays in the feed, so that every check reports it until its file is back.
            volume.changeSignal.raise()
            return
                "\(name).dat is open but no longer in its directory: drain this server before it stops"
        }
    }

    /// Starts a watch, and logs only the first failure, because every check tries again.
    private func startWatch() -> RemovalWatch? {
        do {
            return try RemovalWatch(service.configuration.store.directories[number].path)
        } catch {
            if !hasWarned.exchange(true, ordering: .relaxed) { service.logger.warning("\(error)") }
            return nil
        }
    }

    /// Returns the volumes whose data file may have been removed since the last check.
    ///
    /// `removed` is `nil` if no watch can tell.
    private func suspects(among removed: Set<String>?) -> Set<VolumeID> {
        let known = watch.withLock { $0 }
        guard let names = removed else {
            let started = startWatch()
            watch.withLock { $0 = started }
            if known == nil, started == nil { return [] }
            return Set(service.store.volumes(inDirectory: number).map(\.id))
        }
        let stems = names.filter { $0.hasSuffix(".dat") }.map { String($0.dropLast(4)) }
        return Set(stems.compactMap { VolumeName(baseName: $0)?.id })
    }
}

extension VolumeService {
    /// Runs the check of each directory, and adds its findings to the heartbeats.
    func checkDataFiles(_ checks: [RemovedDataFiles]) async {
        for (check, queues) in zip(checks, directories.all) where queues.stall == nil {
            await unlessStalled([queues]) { [self] in
                guard
                    let lines = try? await queues.admin.run({ check.run() }),
                    let heartbeatSender = state.withLock({ $0.heartbeatSender })
                else { return }
                let place = queues.path
                let found = lines.isEmpty ? nil : lines.listed(5)
                if heartbeatSender.findings.withLock({ exchange(&$0[place], with: found) }) != found
                {
                    heartbeatSender.changed()
                }
            }
        }
    }
}
