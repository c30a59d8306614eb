import Erasure
import Model
import ReplicaControl
import Locks

/// The last known locations of the shards of one encoding.
final class KnownLocations: Sendable {
    /// How long a complete answer is used, unless a read fails.
    private static let lifetime = Duration.seconds(300)

    private struct State {
        var locations: [ShardLocation] = []
        /// When to ask the leader again; `nil` if it has never answered.
        var expiry: Duration?
        /// The earliest time at which a failure is a reason to ask again.
        var retry: Duration?
        /// The pause before `retry`, which doubles while the leader's answer stays the same.
        var pause = Duration.seconds(1)
    }

    private let format: ShardFormat
    private let state = Mutex(State())

    init(_ format: ShardFormat) { self.format = format }

    var all: [ShardLocation] { state.withLock { $0.locations } }

    /// Whether the leader has answered since the server started.
    var isFromLeader: Bool { state.withLock { $0.expiry != nil } }

    /// Adds locations from before a restart, unless the leader has named newer ones.
    func recall(_ saved: [ShardLocation]) {
        state.withLock { state in
            guard state.expiry == nil else { return }
            let known = state.locations
            state.locations += saved.filter {
                $0.number < format.ratio.total && !known.contains($0)
            }
        }
    }

    func isDue(at now: Duration) -> Bool { state.withLock { $0.expiry }.map { now >= $0 } ?? true }

    /// Brings the next refresh forward, because a shard did not answer.
    func noteFailure() { state.withLock { $0.expiry = $0.retry } }

    /// Asks the leader, and keeps the old locations of the shards that it does not list.
    ///
    /// A new leader, or one that is cut off from a server, knows less than the last one did.
    /// - Returns: The leader's answer.
    func refresh(_ environment: any ShardEnvironment) throws(StepError) -> [ShardLocation] {
        let found = try environment.locate(format.encoding.id, of: format.volume)
        let numbers = Set(found.map(\.number))
        let now = environment.now
        state.withLock { state in
            let merged = found + state.locations.filter { !numbers.contains($0.number) }
            state.pause =
                merged == state.locations ? min(state.pause * 2, .seconds(16)) : .seconds(1)
            state.locations = merged
            state.retry = now + state.pause
            let isComplete = Set(merged.map(\.number)).count >= format.ratio.total
            state.expiry = isComplete ? now + Self.lifetime : state.retry
        }
        return found
    }
}

/// Keeps the locations of all bases in use up to date, so that reads go on without the masters.
final class ShardLocationUpdater: Sendable {
    /// The number of encodings that one ``refresh(_:unless:)`` looks at.
    private static let visitLimit = 128

    private struct Entry {
        weak var locations: KnownLocations?
    }

    private struct State {
        /// The encodings, each by the id of its first shard.
        var entries: [ShardID: Entry] = [:]
        /// The rest of the current round, with the next encoding last.
        var unvisited: [ShardID] = []
        /// What the directories had at the start, which a replica may need whenever it opens.
        var recalled: [ShardID: [ShardLocation]] = [:]
        var toSave: SavedLocations?
    }

    private let state = Mutex(State())

    /// The locations as of the last complete round, or `nil` until the leader has answered.
    ///
    /// Before that, the files know at least as much, also about volumes that are still being opened.
    var toSave: SavedLocations? { state.withLock { $0.toSave } }

    /// Takes over the locations that a directory has kept.
    func recall(_ saved: SavedLocations) {
        state.withLock { state in
            for (key, locations) in saved.entries {
                let others = state.recalled[key] ?? []
                state.recalled[key] = others + locations.filter { !others.contains($0) }
                state.entries[key]?.locations?.recall(locations)
            }
        }
    }

    /// Returns the locations of an encoding, which are refreshed for as long as they are retained.
    func locations(of format: ShardFormat) -> KnownLocations {
        state.withLock { state in
            let key = format.id(of: 0)
            if let known = state.entries[key]?.locations { return known }
            let locations = KnownLocations(format)
            locations.recall(state.recalled[key] ?? [])
            state.entries[key] = Entry(locations: locations)
            return locations
        }
    }

    /// Returns the locations of a shard's encoding, if a replica uses them.
    func retainedLocations(of shard: ShardID) -> KnownLocations? {
        let first = ShardID(volume: shard.volume, encoding: shard.encoding, number: 0)
        return state.withLock { $0.entries[first]?.locations }
    }

    /// Visits the next encodings, and asks the leader about those that are due.
    func refresh(_ environment: any ShardEnvironment, unless isStopped: () -> Bool) {
        let count = state.withLock { state in
            if state.unvisited.isEmpty { state.unvisited = state.entries.keys.sorted() }
            return min(state.unvisited.count, Self.visitLimit)
        }
        for _ in 0..<count where !isStopped() {
            let next = state.withLock { state -> KnownLocations? in
                guard let key = state.unvisited.popLast() else { return nil }
                if state.entries[key]?.locations == nil { state.entries[key] = nil }
                return state.entries[key]?.locations
            }
            guard let next, next.isDue(at: environment.now) else { continue }
            guard (try? next.refresh(environment)) != nil else { return }
        }
        state.withLock { if $0.unvisited.isEmpty { Self.endRound(&$0) } }
    }

    private static func endRound(_ state: inout State) {
        let all = state.entries.compactMapValues(\.locations)
        guard state.toSave != nil || all.values.contains(where: \.isFromLeader) else { return }
        var saved = SavedLocations()
        saved.entries = all.mapValues(\.all).filter { !$0.value.isEmpty }
        // An unchanged value keeps its storage, so that the directories compare it at no cost.
        if saved != state.toSave { state.toSave = saved }
    }
}
