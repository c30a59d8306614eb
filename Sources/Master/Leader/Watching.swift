import Synchronization

extension MasterCore {
    /// How long filers may come and go before their ring is made anew.
    static let ringDelay = Duration.seconds(1)

    /// A client hears of changes from now on; `nil` when there are too many.
    ///
    /// It goes through all volumes, outside the lock.
    func watch(_ client: ClientIdentity) -> Watching? {
        let (joined, topology) = change { shared in
            (shared.watchers.join(client, now: UnixTime.nanoseconds), shared.topology)
        }
        var watching = joined
        watching?.first.insert(contentsOf: topology.allLocations.map { .locations($0) }, at: 0)
        renewRingsLater()
        return watching
    }

    /// A client has gone.
    func unwatch(_ number: UInt64) {
        shared.withLock { $0.watchers.leave(number) }
        renewRingsLater()
    }

    private func renewRingsLater() {
        let starts = shared.withLock { shared in
            guard shared.watchers.hasChangedRings, !shared.isRingScheduled else { return false }
            shared.isRingScheduled = true
            return true
        }
        guard starts else { return }
        Task {
            try? await Task.sleep(for: MasterCore.ringDelay)
            shared.withLock { shared in
                shared.isRingScheduled = false
                shared.watchers.renewRings(now: UnixTime.nanoseconds)
            }
        }
    }
}
