import Model
import Needles
import Platform
import Sockets
import Synchronization
import Wire

extension VolumeService {
    /// Reports open volumes whose data file has been removed: they work until they are closed, and are gone then.
    func checkDataFiles() async {
        let found = try? await adminPool.run { [store, settings = configuration.store] in
            var lines: [String: [String]] = [:]
            for volume in store.volumes.sorted(by: { $0.id < $1.id }) {
                let directory = settings.directories[Int(volume.info.diskID)].path
                let name = VolumeName(collection: volume.collection, id: volume.id)
                // The second look rules out a volume that was deleted meanwhile.
                guard !settings.disk.exists("\(directory)/\(name).dat"),
                    store.volume(volume.id) === volume
                else { continue }
                lines[ProblemPlace.volumes(in: directory), default: []].append(
                    "\(name).dat is open but no longer in its directory: drain this server "
                        + "before it stops")
            }
            return lines.mapValues { $0.listed(5) }
        }
        guard let found, let reporter = state.withLock({ $0.reporter }) else { return }
        if reporter.findings.withLock({ exchange(&$0, with: found) }) != found {
            reporter.changed()
        }
    }
}
