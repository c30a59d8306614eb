import Synchronization

extension MasterCore {
    /// How long filers may come and go before their ring is made anew.
    static let ringDelay = Duration.seconds(1)

    /// A client hears of changes from now on; `nil` when there are too many.
    func watch(_ client: ClientIdentity) -> Watching? {
        let watching = change { shared in
            shared.watchers.join(
                client, volumes: shared.topology.allLocations, now: UnixTime.nanoseconds)
        }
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
