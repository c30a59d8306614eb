import Dispatch
import Model
import Platform
import ReplicaControl
import Locks

/// Keeps the ``ClusterFile`` of a running server up to date, using one thread for each directory.
///
/// A call waits at most two seconds, because heartbeats must continue while a disk stalls.
final class ClusterFileWriter: Sendable {
    private let writers: [(file: ClusterFile, thread: WorkerPool)]
    /// What the files should contain; each write takes the latest value.
    private let content: Mutex<(memory: ClusterMemory, site: SiteState)>
    private let savedSite: Mutex<SiteState>

    init(_ file: ClusterFile, _ memory: ClusterMemory) {
        writers = file.directories.map {
            (
                ClusterFile(directories: [$0], logger: file.logger),
                WorkerPool(name: "cluster-file", count: 1)
            )
        }
        let site = file.site
        content = Mutex((memory, site))
        savedSite = Mutex(site)
    }

    /// The newest role that is durable in some directory.
    var site: SiteState { savedSite.withLock { $0 } }

    func save(_ memory: ClusterMemory) {
        content.withLock { $0.memory = memory }
        write()
    }

    /// Saves the site's role in its mirror, and returns whether that is durable in some directory.
    func save(_ site: SiteState) -> Bool {
        content.withLock { $0.site = site }
        write()
        return self.site == site
    }

    private func write() {
        let saving = DispatchGroup()
        for (file, thread) in writers {
            saving.enter()
            thread.submit { [self] in
                let (memory, site) = content.withLock { $0 }
                if file.save(memory, site: site) {
                    savedSite.withLock { if site.isNewer(than: $0) { $0 = site } }
                }
                saving.leave()
            }
        }
        _ = saving.wait(timeout: .now() + 2)
    }
}
