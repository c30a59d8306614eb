package import BucketMessages
import Locks
package import Model

/// One request's access to a bucket, which finds the servers and tries them in turn.
///
/// The first response ties the request to a names volume, so it never reaches a later bucket of the
/// same name.
package final class BucketHandle: Sendable {
    /// How long a read waits for a server while none of the volume's has just failed.
    ///
    /// The next server then gets the usual time, so that disks which are all slow still serve.
    private static let hastyTimeout = Duration.seconds(3)

    package let name: BucketName
    let environment: any BucketEnvironment
    let cache: BucketCache
    let spare: (any SpareMemory)?
    /// Whether the handle comes from ``guessed()``, so that its change only assumes that the name is new.
    let isGuess: Bool
    private let began: Duration
    /// When an ``impatient(after:)`` handle stops trying again.
    private let lastRetry: Duration?
    private let tiedVolume = Mutex<VolumeID>(0)

    package init(
        _ name: BucketName, _ environment: any BucketEnvironment, _ cache: BucketCache,
        spare: (any SpareMemory)? = nil, isGuess: Bool = false, lastRetry: Duration? = nil
    ) {
        self.name = name
        self.lastRetry = lastRetry
        self.isGuess = isGuess
        self.spare = spare
        self.environment = environment
        self.cache = cache
        began = environment.now
    }

    /// Creates a handle that is tied to the names volume `id`.
    convenience init(
        _ name: BucketName, id: VolumeID, _ environment: any BucketEnvironment,
        _ cache: BucketCache,
        isGuess: Bool = false
    ) {
        self.init(name, environment, cache, isGuess: isGuess)
        tiedVolume.withLock { $0 = id }
    }

    /// The names volume, or 0 before the first response.
    var id: VolumeID { tiedVolume.withLock { $0 } }

    /// Tells a bucket from all others, also from earlier ones of its name.
    struct Identity: Hashable {
        let name: BucketName
        let id: VolumeID
    }

    var identity: Identity { Identity(name: name, id: id) }

    /// Returns the same bucket for a new request, whose time limit begins now.
    func renewed() -> BucketHandle { BucketHandle(name, id: id, environment, cache) }

    /// Returns a new handle for a caller that can do without the bucket, and waits only briefly for an outage.
    ///
    /// After `patience`, a call still tries each server once, unless that answers no ping.
    package func impatient(after patience: Duration) -> BucketHandle {
        BucketHandle(name, environment, cache, lastRetry: environment.now + patience)
    }

    /// Returns how much of a time for retries this handle has.
    private func retryTime(_ limit: Duration) -> Duration {
        lastRetry.map { min(limit, $0 - environment.now) } ?? limit
    }

    /// Returns a handle that is tied to the cached names volume, if a change may go there without a read.
    ///
    /// That volume may be an earlier bucket's, so this handle's ``absence`` proves nothing.
    func guessed() -> BucketHandle? {
        guard id == 0, let volume = cache.responsiveNames(of: name, now: environment.now) else {
            return nil
        }
        return BucketHandle(name, id: volume, environment, cache, isGuess: true)
    }

    /// The date for a new record, in Unix milliseconds; it needs an earlier call or ``locate()``.
    var date: UInt64 { cache.clock.date(in: environment) }

    /// Returns a record with a new tag and the present ``date``.
    func newRecord(_ kind: NameRecord.Kind) -> NameRecord {
        NameRecord(kind, tag: environment.random(), modified: date)
    }

    /// Asks the leader for the servers of the names, unless the gateway knows them.
    func locate() async throws(BucketError) { _ = try await place(of: .names(name)) }

    var absence: BucketError { BucketError(.noBucket, "there is no bucket \(name)") }

    /// Returns one page of objects or uploads.
    package func list(_ query: ListQuery) async throws -> (names: [ListedName], isTruncated: Bool) {
        let reply = try await call(.list(query))
        return (reply.names, reply.isTruncated)
    }

    /// Visits the pages of a listing without a delimiter, until `visit` returns `false`.
    package func listAll(_ query: ListQuery, _ visit: ([ListedName]) async throws -> Bool)
        async throws
    {
        var query = query
        while true {
            let page = try await list(query)
            guard try await visit(page.names), page.isTruncated, let last = page.names.last else {
                return
            }
            query.after = last.name
            query.afterUpload = last.summary?.upload
        }
    }

    /// Has a member of the names volume, or of a `data` volume, serve a request.
    ///
    /// Each round tries the known servers, and then asks the leader whether the volume has moved.
    /// A change with an unknown outcome ends the call at once, because a second attempt could apply it twice.
    /// Only the swap of a record with itself is repeated.
    @discardableResult
    func call(_ operation: HostRequest.Operation, data: VolumeID? = nil, anticipates: Bool = false)
        async throws(BucketError) -> HostReply
    {
        let subject = data.map(BucketCache.Subject.data) ?? .names(name)
        var retries = Retries(environment, within: retryTime(operation.retryLimit))
        var place = try await place(of: subject)
        while true {
            var errors: [BucketError] = []
            for server in cache.ordered(place.servers, now: environment.now) {
                do {
                    let reply = try await send(
                        operation, in: place.volume, to: server, hasOthers: place.servers.count > 1,
                        anticipates: anticipates,
                        isHasty: operation.isPlainRead && place.servers.count > 1
                            && !cache.hasSilent(among: place.servers, now: environment.now))
                    if data == nil { tiedVolume.withLock { $0 = place.volume } }
                    return reply
                } catch {
                    // These errors guarantee that no name has changed, so the next server may be asked.
                    guard [.unavailable, .failed, .full].contains(error.kind) else { throw error }
                    errors.append(BucketError(error.kind, "\(server): \(error)"))
                }
            }
            let tried = place.servers
            do {
                place = try await lookUp(subject)
            } catch {
                // The known servers go on without a leader.
                guard error.kind == .unavailable else { throw error }
            }
            let error =
                errors.first { $0.kind == .unavailable } ?? errors.first
                ?? BucketError(
                    .unavailable, "no server has volume \(place.volume): see `weed status`")
            // Damage and full disks do not pass by waiting, so only other servers are worth a try.
            guard error.kind == .unavailable || place.servers != tried else { throw error }
            try await retries.pause(after: error)
        }
    }

    /// Returns what ``call(_:data:anticipates:)`` would for a read, if its first server needs no wait.
    func readAtOnce(_ key: NeedleKey, anticipates: Bool) -> HostReply? {
        let now = environment.now
        guard let place = cachedPlace(of: .names(name), now: now),
            let server = cache.ordered(place.servers, now: now).first
        else { return nil }
        var request = HostRequest(.read(key), in: place.volume, of: name)
        request.anticipates = anticipates
        return environment.answerAtOnce(request, from: server)
    }

    /// Sends a request to one server, which is given up early if it is silent and the volume `hasOthers`.
    ///
    /// A request that `isHasty` soon gives up a server that answers pings too, as one with a hung disk does.
    func send(
        _ operation: HostRequest.Operation, in volume: VolumeID, to server: String,
        hasOthers: Bool = false, anticipates: Bool = false, isHasty: Bool = false
    ) async throws(BucketError) -> HostReply {
        // A change that a dead server does not answer cannot go to another, whereas a read can.
        if hasOthers, !operation.isRepeatable, !cache.hasJustAnswered(server, now: environment.now)
        {
            do {
                _ = try await send(
                    .read(RecordKey.descriptor), in: volume, to: server, hasOthers: true)
            } catch {
                if error.kind == .unavailable { throw error }
            }
        }
        // The clock is read just before a record leaves, so that no retry can outlast a sweep's wait.
        // Only `extents` can be new; a part's `replaced` ones are in the record that it replaces.
        if case .change(_, _, let new?) = operation, !new.extents.isEmpty { try requireTime() }
        var request = HostRequest(operation, in: volume, of: name)
        request.anticipates = anticipates
        let sent = environment.now
        do {
            let reply = try await environment.send(
                request, to: server,
                timeout: isHasty ? Self.hastyTimeout : operation.timeout,
                silenceTimeout: hasOthers || lastRetry != nil ? operation.silenceTimeout : nil
            )
            if hasOthers { cache.noteAnswer(of: server, now: environment.now) }
            return reply
        } catch {
            guard error.kind == .unknown else { throw error }
            // A change that soon ends unknown has met another one, which is not its server's fault.
            if operation.isRepeatable || environment.now - sent >= Self.hastyTimeout {
                cache.noteSilence(of: server, now: environment.now)
            }
            throw operation.isRepeatable ? BucketError(.unavailable, error.description) : error
        }
    }

    /// Returns a read for each server of the names, which succeeds only at a current replica.
    package func sampleReads() async throws(BucketError) -> [SampleRead] {
        try await lookUp(.names(name)).sampleReads(of: name)
    }

    /// Throws if a sweep may by now have taken the request's files for unused.
    func requireTime() throws(BucketError) {
        let limit = cache.settings.installLimit
        guard environment.now - began >= limit else { return }
        throw BucketError(
            .tooSlow,
            "the request has taken over \(limit.components.seconds) s: upload smaller parts")
    }

    private func place(of subject: BucketCache.Subject) async throws(BucketError)
        -> BucketCache.Place
    {
        if let place = cachedPlace(of: subject, now: environment.now) { return place }
        return try await lookUp(subject, isPatient: true)
    }

    /// Returns the cached servers, and has them checked in the background when that is due.
    private func cachedPlace(of subject: BucketCache.Subject, now: Duration) -> BucketCache.Place? {
        // Another request may have cached a later bucket of this name, which a tied one must not use.
        guard let (place, isDue) = cache.place(of: subject, now: now),
            subject != .names(name) || id == 0 || id == place.volume
        else { return nil }
        if isDue { environment.spawn { _ = try? await self.lookUp(subject) } }
        return place
    }

    /// Asks the leader for the servers; with `isPatient`, it also waits for an election.
    private func lookUp(_ subject: BucketCache.Subject, isPatient: Bool = false)
        async throws(BucketError)
        -> BucketCache.Place
    {
        // The leader denies the bucket if the name now has another volume than `id`, unless that is 0.
        var request = LeaderRequest(.find, name, volume: id)
        if case .data(let volume) = subject { request = LeaderRequest(.locate, volume: volume) }
        do {
            let reply =
                try await isPatient
                ? environment.askPatiently(request, within: retryTime(Retries.usualLimit))
                : environment.ask(request)
            return cache.note(reply, for: subject, now: environment.now)
        } catch {
            if error.kind != .unavailable { cache.forget(subject) }
            throw error
        }
    }
}

extension HostRequest.Operation {
    /// Whether this reads one record or chunk, which takes a working server no time worth waiting for.
    package var isPlainRead: Bool {
        switch self {
        case .read, .readFile: true
        default: false
        }
    }

    /// How long one server may take; a change may have to wait for a new epoch.
    fileprivate var timeout: Duration { if case .read = self { .seconds(5) } else { .seconds(15) } }

    /// How long a server that answers no ping is waited for; giving up a change fails its request.
    fileprivate var silenceTimeout: Duration { isRepeatable ? .zero : .seconds(6) }

    /// For how long the servers are tried again.
    fileprivate var retryLimit: Duration {
        switch self {
        // A new file can go to another volume.
        case .writeFile: .zero
        case .list: .seconds(45)
        default: Retries.usualLimit
        }
    }
}
