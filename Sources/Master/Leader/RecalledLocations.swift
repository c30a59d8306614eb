import Model
import Raft
import Locks

/// Fills the cache of volume locations (``LastKnownLocations``) from other masters.
///
/// SeaweedFS volume servers take up to ten seconds to find new masters, and lookups would fail
/// meanwhile. A master that is waiting to form a cluster therefore subscribes to the remaining
/// SeaweedFS masters, and a new leader with an empty cache subscribes to its followers.
extension MasterCore {
    /// The delay before subscribing again, and the interval between checks of pending removals.
    private static let recallPause = Duration.seconds(1)

    /// Subscribes to the other masters' volume locations whenever needed, until it is cancelled.
    ///
    /// A subscription is needed while this master has no cluster, and during a leader term that
    /// began with an empty cache.
    func recallLocations(_ source: any LocationSource) async {
        while !Task.isCancelled {
            let isAlone = topologyID.isEmpty
            let (term, isNew) = shared.withLock {
                ($0.leader?.term, $0.topology.previousLocations.isEmpty)
            }
            var masters =
                isAlone ? configuration.peers.addresses.compactMap { PeerAddress($0) } : []
            if term != nil, isNew { masters = self.masters.masterAddresses }
            let own = ownAddress
            let asking = Task { [masters = masters.filter { $0 != own }] in
                await recall(from: masters, source, isRepeated: isAlone)
            }
            func isOver() -> Bool {
                topologyID.isEmpty != isAlone || shared.withLock { $0.leader?.term } != term
            }
            while !isOver(), !Task.isCancelled {
                await self.masters.raftStatusChanged.wait(within: nil, unless: isOver)
            }
            asking.cancel()
        }
    }

    private func recall(
        from masters: [PeerAddress], _ source: any LocationSource, isRepeated: Bool
    ) async {
        repeat {
            await withTaskGroup(of: Void.self) { group in
                for master in masters { group.addTask { await self.listen(to: master, source) } }
            }
            guard isRepeated, !masters.isEmpty else { return }
            try? await Task.sleep(for: MasterCore.recallPause)
        } while !Task.isCancelled
    }

    private func listen(to master: PeerAddress, _ source: any LocationSource) async {
        let unconfirmed = PendingRemovals()
        await withTaskGroup(of: Void.self) { group in
            group.addTask {
                try? await source.watch(master, as: nil) { change in
                    guard let change else { return }
                    let certain = unconfirmed.take(change, now: .now)
                    self.shared.withLock { $0.recall(certain, self.configuration) }
                }
            }
            group.addTask {
                while (try? await Task.sleep(for: MasterCore.recallPause)) != nil {
                    for change in unconfirmed.settle(now: .now) {
                        self.shared.withLock { $0.recall(change, self.configuration) }
                    }
                }
            }
            await group.next()
            group.cancelAll()
        }
    }
}

/// Delays the volume removals that another master announces.
///
/// A SeaweedFS master that shuts down announces the removal of every volume as its servers
/// disconnect. A removal is therefore trusted only if the stream stays open afterwards.
final class PendingRemovals: Sendable {
    /// How long the stream must stay open to confirm a removal.
    static let confirmationDelay = Duration.seconds(3)

    private let changes = Mutex<[(at: ContinuousClock.Instant, change: LocationChange)]>([])

    /// Queues the removals of a change, and returns its additions, which apply immediately.
    func take(_ change: LocationChange, now: ContinuousClock.Instant) -> LocationChange {
        var came = change
        var went = change
        came.removed = []
        went.added = []
        changes.withLock { changes in
            // A server that has reconnected still has its volumes.
            if !came.added.isEmpty { changes.removeAll { $0.change.server == change.server } }
            if !went.removed.isEmpty { changes.append((now, went)) }
        }
        return came
    }

    /// Dequeues the removals that are confirmed by `now`.
    func settle(now: ContinuousClock.Instant) -> [LocationChange] {
        changes.withLock { changes in
            let count = changes.prefix { now - $0.at >= PendingRemovals.confirmationDelay }.count
            defer { changes.removeFirst(count) }
            return changes.prefix(count).map(\.change)
        }
    }
}

extension MasterShared {
    /// Caches a location change from another master.
    ///
    /// The change shows that volume servers exist. If none has connected to this leader yet, the
    /// leader starts a ``WarmUp`` to wait for them.
    fileprivate mutating func recall(
        _ change: LocationChange, _ configuration: MasterConfiguration
    ) {
        topology.previousLocations.take(change)
        guard topology.servers.isEmpty, warmUpSecondsLeft == nil else { return }
        leader?.warmUp = WarmUp(seconds: configuration.warmUpSeconds, now: .now)
    }
}
