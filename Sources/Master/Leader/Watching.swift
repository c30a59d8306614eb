import Locks

/// Manages the subscriptions of watchers: filers, gateways and tools that follow volume locations.
extension MasterCore {
    /// The delay before a changed list of filers (a ``LockRing``) is announced, to batch changes.
    static let ringDelay = Duration.seconds(1)

    /// Subscribes a client to changes of volume locations; returns `nil` if there are too many
    /// clients.
    ///
    /// The client first receives the locations of all volumes. That list is built outside the lock
    /// of ``SharedState``, so that building it does not block assign requests.
    func watch(_ client: ClientIdentity) -> Watching? {
        let (joined, topology) = change { shared in
            (shared.watchers.join(client, now: UnixTime.nanoseconds), shared.topology)
        }
        var watching = joined
        watching?.first.insert(contentsOf: topology.allLocations.map { .locations($0) }, at: 0)
        renewRingsLater()
        return watching
    }

    /// Ends a client's subscription.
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
