package import Model
import Needles
package import ReplicaControl
import Locks

/// Tells mirror processes which of a server's replicas have changed, at a cost that does not depend
/// on the idle ones.
package final class ReplicaFeed: Sendable {
    private struct State {
        var log: ChangeLog
        /// The entries as last computed, against which a change is detected.
        var entries: [VolumeID: ReplicaEntry] = [:]
        /// The volumes that were busy at the last call, whose entries must be computed again.
        var busy: Set<VolumeID> = []
    }

    private let host: ReplicaHost
    private let intake: CopyIntake
    private let takeChanged: @Sendable () -> Set<VolumeID>
    private let state: Mutex<State>

    /// Creates a feed; `takeChanged` returns the volumes that may have changed since its last call.
    package init(
        _ host: ReplicaHost, _ intake: CopyIntake,
        takeChanged: @escaping @Sendable () -> Set<VolumeID>
    ) {
        self.host = host
        self.intake = intake
        self.takeChanged = takeChanged
        state = Mutex(State(log: ChangeLog(id: host.environment.random())))
    }

    /// Returns the server's role and, given a cursor, the replicas that have changed after it.
    package func changes(after cursor: ChangeCursor?) -> ServerChanges {
        var changes = ServerChanges()
        // The role is read first. A mirror may take a digest for final only if it was read after
        // the fence, and after the changes that were admitted before it.
        changes.site = host.site.stored
        // A server whose disks have all failed cannot store a role, but takes no changes either, so
        // it reports the role that it obeys.
        if case let obeyed = host.site.obeyed, obeyed != changes.site,
            host.knownVolumes.allSatisfy({ host.environment.volume($0) == nil })
        {
            changes.site = obeyed
        }
        guard let cursor else { return changes }
        changes.replicas = state.withLock { state in
            let busy = Set(host.site.drainingVolumes() + intake.busyVolumes)
            for id in takeChanged().union(busy).union(exchange(&state.busy, with: busy)).sorted() {
                let entry = entry(of: id, isBusy: busy.contains(id))
                if exchange(&state.entries[id], with: entry) != entry { state.log.note(id) }
            }
            return state.log.page(after: cursor) { [entries = state.entries] in entries[$0] }
        }
        return changes
    }

    private func entry(of id: VolumeID, isBusy: Bool) -> ReplicaEntry? {
        guard let volume = host.environment.volume(id), let status = host.status(of: volume) else {
            return nil
        }
        let head = volume.head
        var entry = ReplicaEntry(
            volume: id, directory: DirectoryID(host.environment.directoryID(of: volume)),
            openID: status.openID)
        entry.epoch = status.epoch
        entry.phase = status.phase
        entry.isBusy = isBusy
        entry.isCurrent = status.isCurrent && !status.isIncomplete
        let info = volume.info
        entry.hasTTL = !info.ttl.isNone
        entry.damagedFiles = status.damagedFiles
        entry.liveBytes = info.size - min(info.size, info.deletedByteCount)
        entry.liveFiles = info.files
        entry.lastWrite = UInt64(clamping: info.modifiedAtSecond)
        entry.maxKey = info.maxKey
        entry.isMarkedReadOnly = volume.isMarkedReadOnly
        entry.digest = head.digest.map { ReplicaDigest(sum: $0.sum, files: $0.files) }
        entry.end = DataPosition(file: head.file, offset: head.end)
        return entry
    }
}
