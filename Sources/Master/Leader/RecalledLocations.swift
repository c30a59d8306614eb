import Model
import Raft
import Synchronization

/// Where volumes were, as other masters remember it.
///
/// Volume servers of the original take up to ten seconds to find new masters, which would know of no volume
/// meanwhile. So a master that waits for others to form a cluster listens to those of the original that are
/// left, and a new leader that remembers nothing asks the others of its cluster.
extension MasterCore {
    /// The pause before masters that tell nothing are asked again.
    private static let recallPause = Duration.seconds(1)

    /// Asks other masters where volumes are, whenever that helps, until the task is cancelled.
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
        let unconfirmed = UnconfirmedChanges()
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

/// Volumes that are said to have gone.
///
/// A master of the original that ends says so of all of them, as their servers leave it, and then no more.
final class UnconfirmedChanges: Sendable {
    /// After so long it did not end.
    static let doubt = Duration.seconds(3)

    private let changes = Mutex<[(at: ContinuousClock.Instant, change: LocationChange)]>([])

    /// The part of a change that is certain.
    func take(_ change: LocationChange, now: ContinuousClock.Instant) -> LocationChange {
        var (came, went) = (change, change)
        came.removed = []
        went.added = []
        changes.withLock { changes in
            // a server that came back has them still
            if !came.added.isEmpty { changes.removeAll { $0.change.server == change.server } }
            if !went.removed.isEmpty { changes.append((now, went)) }
        }
        return came
    }

    /// What has become certain since it was asked for last.
    func settle(now: ContinuousClock.Instant) -> [LocationChange] {
        changes.withLock { changes in
            let count = changes.prefix { now - $0.at >= UnconfirmedChanges.doubt }.count
            defer { changes.removeFirst(count) }
            return changes.prefix(count).map(\.change)
        }
    }
}

extension MasterShared {
    /// Remembers what another master tells; a leader that took nobody's place until then waits for reports.
    fileprivate mutating func recall(
        _ change: LocationChange, _ configuration: MasterConfiguration
    ) {
        topology.previousLocations.take(change)
        guard topology.servers.isEmpty, warmUpSecondsLeft == nil else { return }
        leader?.warmUp = WarmUp(seconds: configuration.warmUpSeconds, now: .now)
    }
}
