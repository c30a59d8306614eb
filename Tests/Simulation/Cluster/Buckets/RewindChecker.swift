import Allocation
import BucketMessages
import Buckets
import Model

/// Runs rewinds, and checks invariant 12 of buckets against what clients were told about each name.
final class RewindChecker: @unchecked Sendable {
    // Only the world's thread uses it.
    /// What one rewind has said about one name.
    private struct Claim {
        let name: BucketChecker.Name
        let time: Ticks
        /// The version that it has tried to install, or `nil` if it has found nothing to do.
        let version: NameHistory.Version?
        let span: ClosedRange<Ticks>
        /// The exception by which no replica that the rewind could have read has the version of that time.
        var loss: Excuse?
    }

    private unowned let site: BucketSite
    private var claims: [Claim] = []

    init(_ site: BucketSite) { self.site = site }

    private var world: World { site.world }

    /// Rewinds a bucket, and returns the outcome of each name that the rewind has reported.
    @discardableResult
    func rewind(
        _ client: GatewayClient, to time: Ticks, prefix: [UInt8] = [], isExact: Bool = false
    )
        async throws -> [[UInt8]?: ObjectReviver.Outcome]
    {
        let bucket = client.bucket.name
        let began = world.now
        let watched = WatchedRewind(client.request, bucket) { [self] name, version in
            claims.append(Claim(name: name, time: time, version: version, span: began...began))
        }
        var limits = BucketHistory.Limits()
        if world.chance(30) { limits.names = 1 }
        if world.chance(50) { limits.pageBytes = UInt64(world.pick(1...20)) * 500 }
        let listed = watched.listedServers()
        let history = try await BucketHistory(
            of: BucketHandle(bucket, watched, client.request.gateway.cache), limits: limits)
        watched.noteBeginning(isIncomplete: !history.failures.isEmpty, listedBefore: listed)
        let nanoseconds = UInt64(World.origin + time) * 1000
        guard nanoseconds <= history.now else { throw BucketError(.failed, "a future time") }
        if let period = history.unknownPeriod(around: nanoseconds) {
            world.coverage.count(
                "rewinds refused for a \(period.upperBound > history.beginning ? "gap" : "vacuum")")
        }
        world.tell("\(bucket) is rewound to \(time)")
        let outcomes = Box<[[UInt8]?: ObjectReviver.Outcome]>([:])
        let summary = try await BucketRewind(
            history, to: nanoseconds, prefix: prefix, isExact: isExact
        ).run(isDryRun: false) { outcomes.value[$0] = $1 }
        world.coverage.count("finished rewinds")
        world.coverage.count("names restored by a rewind", summary.restored)
        world.coverage.count("names that a rewind reports as lost", summary.lost)
        world.coverage.count("names changed during a rewind", summary.changed)
        for name in site.checker.names(in: bucket)
        where (isExact ? name == prefix : name.starts(with: prefix)) && outcomes.value[name] == nil
        {
            // An outcome without a name covers only the names that damage can have hidden.
            if outcomes.value[nil] != nil, watched.damageMayHide(name) {
                world.coverage.count("names that damage may hide from a rewind")
                continue
            }
            if watched.hasReportedGap(for: name, at: time) {
                world.coverage.count("names that only a reported replica may know")
                continue
            }
            claims.append(
                Claim(
                    name: .init(bucket: bucket, name: name), time: time, version: nil,
                    span: began...world.now, loss: watched.loss(of: name, at: time)))
        }
        return outcomes.value
    }

    /// Judges the claims, once the outcomes of all changes are known.
    func check() {
        // The servers date the changes, so a rewind is only as exact as their clocks.
        let slack = world.oracle.haveClocksStepped ? Oracle.clockError : 0
        for claim in claims {
            let history = site.checker.history(of: claim.name)
            let then = claim.time - slack...claim.time + slack
            func had(_ version: NameHistory.Version, in span: ClosedRange<Ticks>) -> Bool {
                history.allows(NameHistory.Read(version: version, span: span))
            }
            let isRight =
                claim.version.map { had($0, in: then) }
                ?? (had(0, in: then)
                    || history.changes.contains {
                        had($0.new, in: then) && had($0.new, in: claim.span)
                    })
            world.coverage.count("checked claims of rewinds")
            guard !isRight,
                !site.losses.excuses(claim.name.name, in: claim.name.bucket, or: claim.loss)
            else { continue }
            let deed = claim.version.map { "installs version \($0) of" } ?? "passes over"
            site.checker.fail(
                12, in: claim.name.bucket,
                "a rewind to \(claim.time), begun at \(claim.span.lowerBound), \(deed) "
                    + "\(String(decoding: claim.name.name.suffix(8), as: UTF8.self)): \(history.changes)"
            )
        }
    }
}

/// A rewind's network, which enters each swap into the name's history as a conditional put.
private final class WatchedRewind: BucketEnvironment, @unchecked Sendable {
    // Only the world's thread uses it.
    typealias Install = (BucketChecker.Name, NameHistory.Version) -> Void

    private let request: GatewayRequest
    private let bucket: BucketName
    private let noteInstall: Install
    /// The version of each record that the rewind has read, by its tag.
    private var versions: [UInt64: NameHistory.Version] = [:]
    /// The tags in the data file of each replica that has sent its history; `nil` if they are not known.
    private var storedTags: [String: Set<UInt64>?] = [:]
    /// The tags in the replicas that the catalog lists, but that the rewind has not read.
    private var unreadTags = Set<UInt64>()
    /// Whether the rewind says that it has not read all replicas.
    private var isIncomplete = false
    /// When the rewind had read the history, which is the latest time at which it can have begun.
    private var begun = Ticks.max
    private var namesVolume: VolumeID = 0
    /// The key of each record in the history that a server has sent, by its offset.
    private var keys: [String: [UInt64: NeedleKey]] = [:]
    /// The keys of the records that a server could not read.
    private var damagedKeys = Set<NeedleKey>()
    /// Whether a server has met damage that does not show its key.
    private var hasKeylessDamage = false

    init(_ request: GatewayRequest, _ bucket: BucketName, noteInstall: @escaping Install) {
        self.request = request
        self.bucket = bucket
        self.noteInstall = noteInstall
    }

    private var site: BucketSite { request.gateway.site }

    func compute(over bytes: Int, _ work: () -> Void) { work() }

    private func version(of record: NameRecord) -> NameHistory.Version {
        site.checker.versions["\(record.etag)"] ?? -1
    }

    func send(
        _ message: HostRequest, to server: String, timeout: Duration, silenceTimeout: Duration?
    )
        async throws(BucketError) -> HostReply
    {
        let change = begin(message.operation)
        do {
            let reply = try await request.send(
                message, to: server, timeout: timeout, silenceTimeout: silenceTimeout)
            for record in reply.records { versions[record.tag] = version(of: record) }
            if case .scanHistory = message.operation { noteHistory(of: message.volume, on: server) }
            try noteDamage(in: reply, to: message.operation, from: server)
            change?.end(.acknowledged, at: site.world.now)
            if let change, case .change(_, _, let new?) = message.operation {
                checkLaterPuts(of: new.name, before: change)
            }
            return reply
        } catch {
            change?.end(error.kind == .unknown ? .unknown : .refused, at: site.world.now)
            throw error
        }
    }

    private func noteDamage(
        in reply: HostReply, to operation: HostRequest.Operation, from server: String
    ) throws(BucketError) {
        switch operation {
        case .scanHistory:
            for entry in try HistoryPage(decoding: reply.bytes).entries {
                if entry.kind == .damage { hasKeylessDamage = true }
                guard [.version, .damagedVersion].contains(entry.kind) else { continue }
                keys[server, default: [:]][entry.offset] = entry.key
            }
        case .readPast(let offsets, _):
            let tried = offsets.prefix(reply.next.map { Int($0) } ?? offsets.count)
            let unread = Set(tried).subtracting(reply.keys)
            damagedKeys.formUnion(unread.compactMap { keys[server]?[$0] })
        default: break
        }
    }

    func damageMayHide(_ name: [UInt8]) -> Bool {
        hasKeylessDamage || damagedKeys.contains(RecordKey.object(name))
    }

    private func noteHistory(of id: VolumeID, on address: String) {
        guard storedTags[address] == nil else { return }
        namesVolume = id
        let isDoubted = site.losses.exception(for: id) != nil
        storedTags[address] = .some(isDoubted ? tags(on: address) : nil)
    }

    private func tags(on address: String) -> Set<UInt64>? {
        site.world.machine(at: address).server.flatMap {
            site.losses.storedTags(of: namesVolume, on: $0)
        }
    }

    /// Returns the servers of the members and former members of the bucket's names volume.
    func listedServers() -> Set<String> {
        let catalog = site.world.register.catalog
        return Set(
            catalog.buckets[bucket].names.flatMap { catalog[$0]?.replicas ?? [] }
                .filter { [.member, .excluded].contains($0.role) }
                .compactMap { catalog.directories[$0.directory]?.url })
    }

    func noteBeginning(isIncomplete: Bool, listedBefore: Set<String>) {
        begun = site.world.now
        self.isIncomplete = isIncomplete
        if isIncomplete {
            for (address, known) in storedTags.sorted(by: { $0.key < $1.key }) where known == nil {
                storedTags[address] = .some(tags(on: address))
            }
        } else {
            let unread = listedBefore.intersection(listedServers()).subtracting(storedTags.keys)
            unreadTags = Set(unread.sorted().compactMap { tags(on: $0) }.joined())
        }
    }

    /// Returns whether all replicas that have sent their history, and all of `others`, lack a name's version.
    private func lacks(_ name: [UInt8], at time: Ticks, others: Set<UInt64>) -> Bool {
        let files = storedTags.values.compactMap(\.self)
        guard !files.isEmpty, files.count == storedTags.count else { return false }
        return site.losses.lacks(
            name, at: time, in: namesVolume, stored: others.union(files.joined()))
    }

    /// Returns whether the rewind could not know a name's version, and has said that it may not.
    func hasReportedGap(for name: [UInt8], at time: Ticks) -> Bool {
        isIncomplete && lacks(name, at: time, others: [])
    }

    /// Returns the exception by which no replica that the rewind could have read has a name's version.
    func loss(of name: [UInt8], at time: Ticks) -> Excuse? {
        lacks(name, at: time, others: unreadTags) ? site.losses.exception(for: namesVolume) : nil
    }

    /// Fails if a swap has replaced a version that a client first stored after the rewind had begun.
    private func checkLaterPuts(of name: [UInt8], before swap: NameHistory.Change) {
        let changes = site.checker.history(of: .init(bucket: bucket, name: name)).changes
        guard swap.expected != 0, let first = changes.first(where: { $0.new == swap.expected }),
            first.began > begun, !site.losses.excuses(name, in: bucket)
        else { return }
        site.checker.fail(
            12, in: bucket, "a rewind that had begun at \(begun) undoes the change \(first)")
    }

    private func begin(_ operation: HostRequest.Operation) -> NameHistory.Change? {
        guard case .change(let key, let expected, let new) = operation,
            RecordKey.objects.contains(key)
        else { return nil }
        guard let new else {
            site.checker.fail(12, in: bucket, "a rewind deletes a name")
            return nil
        }
        let name = BucketChecker.Name(bucket: bucket, name: new.name)
        let change = NameHistory.Change(
            expected: expected.map { versions[$0] ?? -1 } ?? 0, new: version(of: new),
            began: site.world.now)
        site.checker.history(of: name).changes.append(change)
        noteInstall(name, change.new)
        return change
    }

    func ask(_ question: LeaderRequest) async throws(BucketError) -> LeaderReply {
        try await request.ask(question)
    }
    func answerAtOnce(_ call: HostRequest, from server: String) -> HostReply? {
        request.answerAtOnce(call, from: server)
    }

    func sleep(_ duration: Duration) async throws(BucketError) { try await request.sleep(duration) }
    func spawn(_ work: @escaping @Sendable () async -> Void) { request.spawn(work) }
    var now: Duration { request.now }
    var wallClock: UInt64 { request.wallClock }
    func random() -> UInt64 { request.random() }
}
