package import Model
package import Sockets
import Locks
import ReplicaControl

/// The reason why a lookup did not yield enough replicas of a volume.
package enum LocationError: Error, Sendable, Equatable {
    /// Fewer replicas were found than the replication setting requires.
    case tooFew(Int)
    /// The lookup at the master failed.
    case unknown(String)

    package func message(for volume: VolumeID, copies: Int) -> String {
        switch self {
        case .tooFew(let found):
            "writable replication locations [\(found)] is less than volume \(volume) replication "
                + "copy count [\(copies)]"
        case .unknown(let reason): "replicating lookup failed for \(volume): \(reason)"
        }
    }
}

/// A cache of the master's lookup results: the other servers that hold each volume.
///
/// An entry is refreshed in the background after ``freshTime`` and expires after ``usableTime``.
/// Concurrent lookups of one volume share a single call.
package final class LocationCache: Sendable {
    /// The age at which using an entry triggers a background refresh.
    static let freshTime = Duration.seconds(5)
    /// The age at which an entry expires.
    static let usableTime = Duration.seconds(30)
    /// The lifetime of an entry that lists too few replicas, or none.
    static let shortageTime = Duration.milliseconds(200)
    /// The lifetime of an invalidated entry; it limits the lookup rate while a replica keeps
    /// failing.
    static let invalidatedTime = Duration.milliseconds(50)
    /// The maximum age of an expired entry that is used as a fallback when the master lookup fails.
    ///
    /// An older entry is unsafe: the master may meanwhile have replaced the local replica with a
    /// new one on another server. Writes sent to the cached locations would miss the new replica.
    static let staleFallbackTime = Duration.seconds(60)
    /// How long other servers may still list this server for a volume that has moved away.
    static let leftTime = staleFallbackTime + usableTime
    /// The maximum number of entries; a full cache is cleared.
    static let limit = 65_536

    private struct Entry {
        var others: [String]
        /// The public URLs of `others`, in the same order.
        var publicURLs: [String]
        /// Whether the master listed this server too.
        var isNamed: Bool
        var fetchedAt: ContinuousClock.Instant
        /// Whether a replica has failed since the lookup.
        var isInvalidated = false

        /// Returns the number of replicas, including the local one.
        ///
        /// The local replica is not counted if the volume is replicated (`copies` is above 1) and
        /// the master listed only other servers.
        func count(for copies: Int) -> Int {
            others.count + (isNamed || others.isEmpty || copies < 2 ? 1 : 0)
        }

        /// The lifetime of the entry; an entry without locations expires quickly, because the
        /// volume may soon reappear.
        var usableTime: Duration {
            if others.isEmpty { return LocationCache.shortageTime }
            return isInvalidated ? LocationCache.invalidatedTime : LocationCache.usableTime
        }
    }

    private struct PendingLookup {
        let number: Int
        let response: Task<Result<Entry, PeerError>, Never>
    }

    private struct State {
        var entries: [VolumeID: Entry] = [:]
        var pendingLookups: [VolumeID: PendingLookup] = [:]
        var lastLookupNumber = 0
        /// The volumes that moved away from this server, and when.
        var left: [VolumeID: ContinuousClock.Instant] = [:]
    }

    private let master: (any MasterPeer)?
    private let now: @Sendable () -> ContinuousClock.Instant
    private let ownAddress: @Sendable () -> String
    private let state = Mutex(State())

    /// Creates a cache whose results exclude `ownAddress`.
    init(
        master: (any MasterPeer)?,
        now: @escaping @Sendable () -> ContinuousClock.Instant = { .now },
        ownAddress: @escaping @Sendable () -> String
    ) {
        self.master = master
        self.now = now
        self.ownAddress = ownAddress
    }

    /// Returns the cached addresses of the other replicas, or `nil` if the entry has expired or
    /// counts fewer than `copies` replicas in total.
    ///
    /// Starts a background refresh if the entry is no longer fresh.
    func known(_ volume: VolumeID, copies: Int) -> [String]? {
        let now = now()
        let (others, isOld) = state.withLock { state -> ([String]?, Bool) in
            guard let entry = state.entries[volume], entry.count(for: copies) >= copies,
                now < entry.fetchedAt + entry.usableTime
            else { return (nil, false) }
            let isOld = now >= entry.fetchedAt + LocationCache.freshTime
            return (entry.others, isOld && state.pendingLookups[volume] == nil)
        }
        if isOld { _ = pendingLookup(volume) }
        return others
    }

    /// Returns the addresses of the other replicas, asking the master on a cache miss.
    ///
    /// Fails if the volume has fewer than `copies` replicas in total.
    package func find(_ volume: VolumeID, copies: Int) async -> Result<[String], LocationError> {
        if let others = known(volume, copies: copies) { return .success(others) }
        let now = now()
        let shortage = state.withLock { state -> Int? in
            guard let entry = state.entries[volume], !entry.isInvalidated,
                case let count = entry.count(for: copies), count < copies,
                now < entry.fetchedAt + LocationCache.shortageTime
            else { return nil }
            return count
        }
        if let shortage { return .failure(.tooFew(shortage)) }
        switch await pendingLookup(volume).value {
        case .failure(let error):
            // Fall back to an expired entry. If a listed server no longer has the volume, its
            // response will say so.
            if let old = state.withLock({ $0.entries[volume] }), !old.others.isEmpty,
                old.count(for: copies) >= copies,
                now < old.fetchedAt + LocationCache.staleFallbackTime
            {
                return .success(old.others)
            }
            return .failure(.unknown(error.description))
        case .success(let entry) where entry.count(for: copies) < copies:
            return .failure(.tooFew(entry.count(for: copies)))
        case .success(let entry): return .success(entry.others)
        }
    }

    /// Calls `completion` with the result of ``find(_:copies:)``, synchronously on a cache hit.
    ///
    /// Both the call and the completion run on `loop`.
    package func find(
        _ volume: VolumeID, copies: Int, on loop: Loop,
        _ completion: @escaping (Result<[String], LocationError>) -> Void
    ) {
        if let others = known(volume, copies: copies) { return completion(.success(others)) }
        let finish = loop.returning(completion)
        Task { finish(await find(volume, copies: copies)) }
    }

    /// Repeats a lookup after the servers in `tried` failed, because the volume may have moved.
    ///
    /// Calls `completion` on `loop` with the untried servers.
    func find(
        _ volume: VolumeID, besides tried: [String], on loop: Loop,
        _ completion: @escaping ([String]) -> Void
    ) {
        invalidate(volume)
        find(volume, copies: 1, on: loop) { result in
            completion(((try? result.get()) ?? []).filter { !tried.contains($0) })
        }
    }

    /// Whether the last lookup listed this server.
    func isNamed(_ volume: VolumeID) -> Bool {
        state.withLock { $0.entries[volume]?.isNamed == true }
    }

    /// Returns whether the master confirms that the volume does not exist, even on a disconnected
    /// server.
    package func isUnknown(_ volume: VolumeID) async -> Bool {
        invalidate(volume)
        guard case .success(let others) = await find(volume, copies: 1) else { return false }
        return others.isEmpty && !isNamed(volume)
    }

    /// Returns the cached public URLs of the other replicas.
    func publicURLs(_ volume: VolumeID) -> [String] {
        state.withLock { $0.entries[volume]?.publicURLs ?? [] }
    }

    /// Whether the master listed only other replicas, so the local one is stale or not yet
    /// registered.
    func isLeftOut(_ volume: VolumeID) -> Bool {
        state.withLock { state in
            state.entries[volume].map { !$0.isNamed && !$0.others.isEmpty } ?? false
        }
    }

    /// Returns the cached addresses of the other replicas, or the earlier result `old` if the cache
    /// now lists fewer.
    func newest(_ volume: VolumeID, since old: [String]) -> [String] {
        let others = state.withLock { $0.entries[volume]?.others } ?? []
        return others.count < old.count ? old : others
    }

    /// Makes an entry expire early, after a replica has failed.
    package func invalidate(_ volume: VolumeID) {
        state.withLock { $0.entries[volume]?.isInvalidated = true }
    }

    /// Removes the entry of a volume whose locations are changing.
    ///
    /// Set `hasLeft` if the volume moved away: peers may send requests here until their caches
    /// expire.
    package func forget(_ volume: VolumeID, hasLeft: Bool = false) {
        let now = now()
        state.withLock { state in
            state.left = state.left.filter { now - $0.value < LocationCache.leftTime }
            state.left[volume] = hasLeft ? now : nil
            state.entries[volume] = nil
            // Do not cache the result of a lookup that is already in flight.
            state.pendingLookups[volume] = nil
        }
    }

    /// Returns whether a volume moved away from this server within the last ``leftTime``.
    ///
    /// Peers may then still have the old location cached, so this server forwards their requests
    /// too.
    func hasLeft(_ volume: VolumeID) -> Bool {
        let now = now()
        return state.withLock { state in
            state.left[volume].map { now - $0 < LocationCache.leftTime } ?? false
        }
    }

    /// Returns the lookup in flight for a volume, starting one if needed.
    private func pendingLookup(_ volume: VolumeID) -> Task<Result<Entry, PeerError>, Never> {
        state.withLock { state in
            if let pendingLookup = state.pendingLookups[volume] { return pendingLookup.response }
            state.lastLookupNumber += 1
            let number = state.lastLookupNumber
            let response = Task { await self.ask(volume, number) }
            state.pendingLookups[volume] = PendingLookup(number: number, response: response)
            return response
        }
    }

    private func ask(_ volume: VolumeID, _ number: Int) async -> Result<Entry, PeerError> {
        let result: Result<Entry, PeerError>
        do throws(PeerError) {
            var others: [VolumePlace] = []
            let own = ownAddress()
            let all = try await master?.places(of: volume) ?? []
            for place in all
            where place.url != own && !others.contains(where: { $0.url == place.url }) {
                others.append(place)
            }
            result = .success(
                Entry(
                    others: others.map(\.url), publicURLs: others.map(\.publicURL),
                    isNamed: all.contains { $0.url == own }, fetchedAt: now()))
        } catch {
            result = .failure(error)
        }
        state.withLock { state in
            guard state.pendingLookups[volume]?.number == number else { return }
            state.pendingLookups[volume] = nil
            guard case .success(let entry) = result else { return }
            if state.entries.count >= LocationCache.limit { state.entries = [:] }
            state.entries[volume] = entry
        }
        return result
    }
}
