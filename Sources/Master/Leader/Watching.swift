import Synchronization

extension MasterCore {
    /// The delay before lock rings are rebuilt, which batches the arrivals and departures of
    /// filers.
    static let ringDelay = Duration.seconds(1)

    /// Subscribes a client to changes; returns `nil` if the client limit is reached.
    ///
    /// The initial snapshot visits every volume, so it is built outside the lock.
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
