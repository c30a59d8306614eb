import Needles
import Platform
package import ReplicaControl
package import Replication
import Locks

/// A volume server's part in a mirror: it obeys and stores the site's role, takes copies, and lists
/// changes.
package final class SiteService: Sendable {
    package let intake: CopyIntake
    private let host: ReplicaHost
    private let directories: Directories
    /// Writes a role to the server's directories, and returns whether it is durable.
    private let save: @Sendable (SiteState) -> Bool
    /// The feed, which is created when a mirror first asks, so that other servers pay nothing for
    /// it.
    private let feed = Mutex<ReplicaFeed?>(nil)

    init(_ path: WritePath, _ configuration: VolumeConfiguration) {
        host = path.replicas
        directories = path.directories
        save = configuration.saveSite
        intake = CopyIntake(path.replicas) { copy, volume in
            await path.submit(Mutation(copy, in: volume.id), to: volume)
        }
        host.resume(configuration.site)
        host.site.noteStored(configuration.site)
    }

    /// Obeys and stores the role in a heartbeat's response; after a failure, the next response
    /// tries again.
    func take(_ state: SiteState, isInDoubt: Bool) async {
        host.obey(state, isInDoubt: isInDoubt)
        let newest = host.site.obeyed
        guard newest != host.site.stored,
            (try? await directories.shared.run({ self.store(newest) })) == true
        else { return }
        host.site.noteStored(newest)
    }

    /// Stores a role, if necessary in the disk's reserve, because a full disk is a common reason
    /// for a switchover.
    private func store(_ state: SiteState) -> Bool {
        if save(state) { return true }
        directories.store.releaseReserves()
        return save(state)
    }

    /// Returns the replicas that have changed after `cursor`; the first call looks at all.
    package func changes(after cursor: ChangeCursor?) -> ServerChanges {
        feed.withLock { feed in
            let made =
                feed
                ?? ReplicaFeed(host, intake, takeChanged: directories.store.makeChangeFeed().take)
            feed = made
            return made.changes(after: cursor)
        }
    }
}
