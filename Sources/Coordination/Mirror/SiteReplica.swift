import Model
import ReplicaControl
import Replication

/// An open replica on one of the sites, as a round has seen it.
struct SiteReplica: QueryableReplica {
    let site: any SiteAccess
    let server: PeerAddress
    let entry: ReplicaEntry

    var name: String { "\(server)" }

    /// The replica's digest, which is empty until it has fingerprints.
    var digest: ReplicaDigest { entry.digest ?? ReplicaDigest() }

    /// The average size of a record, for sizing batches.
    var bytesPerFile: UInt64 { entry.end.offset / max(1, digest.files) }

    func read(_ query: PeerRead.Query) async throws(StepError) -> PeerReadReply {
        let reply = try await site.read(
            PeerRead(volume: entry.volume, openID: entry.openID, query: query), from: server)
        guard !reply.isIncomplete else {
            throw StepError(.stale, "the replica on \(server) may have lost records")
        }
        return reply
    }

    /// Passes the keys in which this replica and `other` differ to `body`, in batches.
    ///
    /// Without `other`, it passes all of this replica's keys.
    func forEachDifference(
        from other: SiteReplica?, _ body: ([ReplicaDiff.Row]) async throws(StepError) -> Void
    ) async throws(StepError) {
        var diff = ReplicaDiff(own: self, peers: other.map { [$0] } ?? [])
        while let rows = try await diff.next() {
            for batch in rows.batches(of: PeerRead.keyLimit) { try await body(Array(batch)) }
        }
    }
}

/// The states of some keys on one replica, with its times converted to the mirror's clock.
struct KeyStates: Sendable {
    private var states: [NeedleKey: PeerReadReply.Key] = [:]
    /// The replica's wall clock when it answered, in Unix nanoseconds.
    private var clock: UInt64 = 0
    private var receivedAt = Duration.zero
    /// The replica's content has not been rolled back since this time.
    private(set) var currentSince: Duration?
    /// The replica has the tombstone of every delete since this time.
    private(set) var tombstonesSince: Duration?
    /// Whether the replica has ever dropped its tombstones.
    private(set) var wasRewritten = false

    /// Reads the states; a replica of `nil` has no files.
    init(_ keys: [NeedleKey], on replica: SiteReplica?, _ environment: any MirrorEnvironment)
        async throws(StepError)
    {
        guard let replica, !keys.isEmpty else { return }
        let reply = try await replica.read(.states(keys))
        for state in reply.keys { states[state.key] = state }
        clock = reply.clock
        receivedAt = environment.now
        currentSince = receivedAt - reply.currentFor
        tombstonesSince = receivedAt - reply.keepsTombstonesFor
        wasRewritten = reply.keepsTombstonesFor < PeerReadReply.forever
    }

    subscript(key: NeedleKey) -> PeerReadReply.Key? { states[key] }

    /// Returns the key's file, unless it is deleted or has expired.
    func file(_ key: NeedleKey) -> PeerReadReply.Key? {
        states[key].flatMap { $0.isDeleted || hasExpired($0) ? nil : $0 }
    }

    /// Returns whether a file of either site has expired by this replica's clock.
    func hasExpired(_ state: PeerReadReply.Key) -> Bool {
        state.hasExpired(at: clock / 1_000_000_000)
    }

    /// Returns when a record was appended, or `nil` if its time is missing, or in the future
    /// because a clock was wrong.
    func time(of state: PeerReadReply.Key) -> Duration? {
        guard state.appendTime > 0, state.appendTime <= clock + 1_000_000_000 else { return nil }
        return receivedAt - .nanoseconds(clock - min(clock, state.appendTime))
    }
}

extension PeerReadReply.Key {
    func hasExpired(at second: UInt64) -> Bool { lastSecond > 0 && lastSecond < second }
}
