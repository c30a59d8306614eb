package import Model
import Locks

/// Collects the ids of the volumes that have changed, so that periodic tasks can skip all others.
///
/// Each task reads its own ``ChangeFeed``, which holds an id at most once. This type calls nothing
/// while it is locked, so a change may be announced under any other lock.
final class VolumeChanges: Sendable {
    private struct State {
        /// The signals that were raised since any feed was last read.
        var raised: [ChangeSignal] = []
        var feeds: [(directory: Int?, ids: Set<VolumeID>)] = []

        mutating func add(_ id: VolumeID, in directory: Int) {
            for number in feeds.indices {
                let watched = feeds[number].directory
                if watched == nil || watched == directory { feeds[number].ids.insert(id) }
            }
        }
    }

    private let state = Mutex(State())

    /// Returns a feed of one directory or of all, which begins with `ids`.
    func makeFeed(directory: Int?, ids: Set<VolumeID>) -> ChangeFeed {
        state.withLock { state in
            state.feeds.append((directory, ids))
            return ChangeFeed(changes: self, number: state.feeds.count - 1)
        }
    }

    func announce(_ id: VolumeID, in directory: Int) {
        state.withLock { $0.add(id, in: directory) }
    }

    fileprivate func raise(_ signal: ChangeSignal) {
        state.withLock { state in
            // The flag is set under the lock, so that a thread that sees it can rely on the next read.
            guard !signal.isRaised.exchange(true, ordering: .sequentiallyConsistent) else { return }
            state.raised.append(signal)
        }
    }

    fileprivate func take(_ number: Int) -> Set<VolumeID> {
        state.withLock { state in
            while let signal = state.raised.popLast() {
                signal.isRaised.store(false, ordering: .sequentiallyConsistent)
                state.add(signal.id, in: signal.directory)
            }
            return exchange(&state.feeds[number].ids, with: [])
        }
    }
}

/// Announces the changes of one volume to the feeds of its store.
package final class ChangeSignal: Sendable {
    fileprivate let id: VolumeID
    fileprivate let directory: Int
    fileprivate let isRaised = Atomic(false)
    /// The reference is weak because ``VolumeChanges`` retains a raised signal.
    private let changes: @Sendable () -> VolumeChanges?

    init(_ id: VolumeID, in directory: Int, to changes: VolumeChanges?) {
        self.id = id
        self.directory = directory
        self.changes = { [weak changes] in changes }
    }

    /// Announces a change; call it after the change, or under the lock that protects the change.
    ///
    /// Until a feed is read, further calls cost one atomic load, so every write can afford one.
    package func raise() {
        if !isRaised.load(ordering: .sequentiallyConsistent) { changes()?.raise(self) }
    }
}

/// Tells one periodic task which volumes were added, changed or removed.
package struct ChangeFeed: Sendable {
    fileprivate let changes: VolumeChanges
    fileprivate let number: Int

    /// Returns the volumes that may have changed since the last call; the first call returns all.
    package func take() -> Set<VolumeID> { changes.take(number) }
}
