import Model
import Needles
import Platform
import Replication
import Sockets
import Synchronization
import ReplicaControl

extension VolumeService {
    /// Reports open volumes whose data file has been removed: they work until they are closed, and are gone then.
    ///
    /// The same look at each directory finds second copies that were taken away, and gives volumes their replica files.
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

    /// A line for each such volume of a directory.
    ///
    /// Blocks.
    private func removedDataFiles(in number: Int) -> [String] {
        let settings = configuration.store
        return store.volumes(inDirectory: number).compactMap { volume in
            let name = VolumeName(collection: volume.collection, id: volume.id)
            // The second look rules out a volume that was deleted meanwhile.
            guard !settings.disk.exists("\(settings.directories[number].path)/\(name).dat"),
                store.volume(volume.id) === volume
            else { return nil }
            return
                "\(name).dat is open but no longer in its directory: drain this server before it stops"
        }
    }
}
