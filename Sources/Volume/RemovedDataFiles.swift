import Model
import Needles
import Platform
import Replication
import Sockets
import Synchronization
import ReplicaControl

extension VolumeService {
    /// Reports open volumes whose data file was unlinked, and which will be lost when they are
    /// closed.
    ///
    /// This periodic check also stops reporting duplicates of a volume that have been removed from
    /// disk, and creates missing `.replica` (membership state) files.
    func checkDataFiles() async {
        for (number, queues) in directories.all.enumerated() where queues.stall == nil {
            await unlessStalled([queues]) { [self] in
                try? await queues.admin.run { [self] in
                    store.forgetRemovedDuplicates(in: number)
                    for volume in store.volumes(inDirectory: number) { replicas.claim(volume) }
                }
                guard
                    let lines = try? await queues.admin.run({ self.removedDataFiles(in: number) }),
                    let heartbeatSender = state.withLock({ $0.heartbeatSender })
                else { return }
                let place = ProblemPlace.volumes(in: queues.path)
                let found = lines.isEmpty ? nil : lines.listed(5)
                if heartbeatSender.findings.withLock({ exchange(&$0[place], with: found) }) != found
                {
                    heartbeatSender.changed()
                }
            }
        }
    }

    /// Returns a message for each open volume in a directory whose data file is gone; blocks.
    private func removedDataFiles(in number: Int) -> [String] {
        let settings = configuration.store
        return store.volumes(inDirectory: number).compactMap { volume in
            let name = VolumeName(collection: volume.collection, id: volume.id)
            // Check the store again to rule out a volume that was deleted meanwhile.
            guard !settings.disk.exists("\(settings.directories[number].path)/\(name).dat"),
                store.volume(volume.id) === volume
            else { return nil }
            return
                "\(name).dat is open but no longer in its directory: drain this server before it stops"
        }
    }
}
