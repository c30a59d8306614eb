package import BucketMessages
import Locks
import Model

/// A cheap request that tells whether a server can serve a bucket.
package typealias SampleRead = (request: HostRequest, server: String)

/// What the requests of one gateway share; any of it may be outdated or lost without harm.
package final class BucketCache: Sendable {
    /// A bucket's names volume, or a data volume.
    enum Subject: Hashable {
        case names(BucketName)
        case data(VolumeID)
    }

    /// A volume with its servers, as the leader last named them.
    struct Place {
        let volume: VolumeID
        let servers: [String]
        fileprivate var checkedAt: Duration

        /// Returns a read for each server, if this is the bucket's names volume.
        func sampleReads(of bucket: BucketName) -> [SampleRead] {
            servers.map { (HostRequest(.read(RecordKey.descriptor), in: volume, of: bucket), $0) }
        }
    }

    private struct State {
        var places: [Subject: Place] = [:]
        /// Until when each server that has failed to respond is asked last.
        var silent: [String: Duration] = [:]
        /// When each server has last answered for a volume that has other servers too.
        var answered: [String: Duration] = [:]
        /// The assigned ids for small files, by names volume; `next` is `nil` while more are asked for.
        var spareIDs: [VolumeID: (next: FileID?, count: UInt64, until: Duration)] = [:]
        /// The number of background deletions that are running.
        var cleanups = 0
        /// How often ``awaitCleanups(in:)`` has stored the counts of undeleted chunks.
        var finalStores = 0
    }

    private static let entryLimit = 1 << 17
    private static let placeLifetime = Duration.seconds(3)
    private static let silenceTime = Duration.seconds(10)
    /// How long an answer shows that its server is still there, so that few changes meet a dead one.
    private static let answerLifetime = Duration.milliseconds(20)
    /// Ids last only briefly, so that a quota or a full volume soon takes effect.
    private static let idLifetime = Duration.seconds(1)
    private static let refillWait = Duration.milliseconds(100)
    private static let cleanupGrace = Duration.seconds(3)
    private static let cleanupLimit = 16_384

    package let settings: BucketSettings
    let undeleted = UndeletedChunks()
    let notes = ChunkNotes()
    let clock = RecordClock()
    private let state = Mutex(State())

    package init(_ settings: BucketSettings) { self.settings = settings }

    /// Returns a known place, and whether this caller should have it checked.
    func place(of subject: Subject, now: Duration) -> (place: Place, isDue: Bool)? {
        state.withLock { state in
            guard let place = state.places[subject] else { return nil }
            let isDue = now > place.checkedAt + Self.placeLifetime
            if isDue { state.places[subject]?.checkedAt = now }
            return (place, isDue)
        }
    }

    @discardableResult
    func note(_ reply: LeaderReply, for subject: Subject, now: Duration) -> Place {
        if let time = reply.time { clock.hear(leaderTime: time, now: now) }
        let place = Place(volume: reply.volume, servers: reply.servers, checkedAt: now)
        state.withLock { state in
            if state.places.count >= Self.entryLimit { state.places = [:] }
            state.places[subject] = place
        }
        return place
    }

    /// Returns requests that read from a few known buckets, each from another server.
    package func sampleReads(count: Int) -> [SampleRead] {
        state.withLock { state in
            var reads: [SampleRead] = []
            for case (.names(let bucket), let place) in state.places {
                for read in place.sampleReads(of: bucket)
                where !reads.contains(where: { $0.server == read.server }) {
                    reads.append(read)
                    if reads.count == count { return reads }
                }
            }
            return reads
        }
    }

    func forget(_ subject: Subject) { state.withLock { $0.places[subject] = nil } }

    func noteSilence(of server: String, now: Duration) {
        state.withLock { $0.silent[server] = now + Self.silenceTime }
    }

    func hasSilent(among servers: [String], now: Duration) -> Bool {
        state.withLock { state in servers.contains { (state.silent[$0] ?? now) > now } }
    }

    func noteAnswer(of server: String, now: Duration) {
        state.withLock { state in
            if state.answered.count >= Self.entryLimit { state.answered = [:] }
            state.answered[server] = now
        }
    }

    func hasJustAnswered(_ server: String, now: Duration) -> Bool {
        state.withLock { $0.answered[server].map { now < $0 + Self.answerLifetime } ?? false }
    }

    /// Returns a bucket's names volume, unless a read could make a change go to a better server.
    func responsiveNames(of bucket: BucketName, now: Duration) -> VolumeID? {
        state.withLock { state in
            guard let place = state.places[.names(bucket)], let first = place.servers.first else {
                return nil
            }
            guard place.servers.count > 1 else { return place.volume }
            let isFresh = state.answered[first].map { now < $0 + Self.answerLifetime } ?? false
            return isFresh ? place.volume : nil
        }
    }

    /// Returns the servers with the silent ones last, so that not every request waits for a dead one.
    func ordered(_ servers: [String], now: Duration) -> [String] {
        state.withLock { state in
            guard !state.silent.isEmpty else { return servers }
            state.silent = state.silent.filter { $0.value > now }
            return servers.filter { state.silent[$0] == nil }
                + servers.filter { state.silent[$0] != nil }
        }
    }

    // MARK: Ids

    /// Returns a spare id, or `nil` if the caller has to ask for more, for which others wait briefly.
    func takeID(for names: VolumeID, _ environment: any BucketEnvironment) async throws -> FileID? {
        let deadline = environment.now + Self.refillWait
        while case let now = environment.now, now < deadline {
            let (id, waits) = state.withLock { state -> (FileID?, Bool) in
                // The first caller that finds no ids leaves a mark, which makes the others wait for it.
                guard var spare = state.spareIDs[names], now < spare.until else {
                    state.spareIDs[names] = (nil, 0, now + Self.refillWait)
                    return (nil, false)
                }
                guard let id = spare.next else { return (nil, true) }
                spare.next?.key += 1
                spare.count -= 1
                state.spareIDs[names] = spare.count > 0 ? spare : nil
                return (id, false)
            }
            guard waits else { return id }
            try await environment.sleep(.milliseconds(2))
        }
        return nil
    }

    /// Keeps the ids that are left of an assign for the next small files of a bucket.
    func keepIDs(from first: FileID, count: UInt64, for names: VolumeID, now: Duration) {
        state.withLock { state in
            if state.spareIDs.count >= Self.entryLimit { state.spareIDs = [:] }
            state.spareIDs[names] = (first, count, now + Self.idLifetime)
        }
    }

    /// Forgets the spare ids after a failed write, because their volume may be the cause.
    func dropIDs(for names: VolumeID) { state.withLock { $0.spareIDs[names] = nil } }

    // MARK: Cleanups

    /// Brings up to date what the buckets' sweeps know of the chunks that this gateway may leave.
    package func storeLeftovers(in environment: any BucketEnvironment, isStopping: Bool = false)
        async
    {
        // A note goes only after the failed deletes of its chunks have been counted.
        await undeleted.store(environment, self, isStopping: isStopping)
        await notes.store(environment, self)
    }

    /// Waits briefly for the deletions that go on after their request's response, and leaves the rest to a sweep.
    package func awaitCleanups(in environment: any BucketEnvironment) async {
        let stores = state.withLock { $0.finalStores }
        await wait(in: environment) { state.withLock { $0.cleanups == 0 } }
        environment.spawn {
            await self.storeLeftovers(in: environment, isStopping: true)
            self.state.withLock { $0.finalStores += 1 }
        }
        await wait(in: environment) { state.withLock { $0.finalStores > stores } }
    }

    private func wait(in environment: any BucketEnvironment, until isOver: () -> Bool) async {
        let deadline = environment.now + Self.cleanupGrace
        while !isOver(), environment.now < deadline,
            (try? await environment.sleep(.milliseconds(10))) != nil
        {}
    }

    /// Runs work in the background; if it fails, or too much is running, a sweep makes up for it.
    ///
    /// - Returns: Whether the work has begun.
    @discardableResult
    func cleanUp(
        in environment: any BucketEnvironment, _ work: @escaping @Sendable () async throws -> Void
    ) -> Bool {
        let hasRoom = state.withLock { state in
            guard state.cleanups < Self.cleanupLimit else { return false }
            state.cleanups += 1
            return true
        }
        guard hasRoom else { return false }
        environment.spawn {
            try? await work()
            self.state.withLock { $0.cleanups -= 1 }
        }
        return true
    }
}
