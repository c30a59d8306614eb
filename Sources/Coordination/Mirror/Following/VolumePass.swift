import Model
import ReplicaControl
import Replication

/// A place in a source replica's data file, up to which the standby has its changes.
struct SourceCursor: Sendable, Equatable {
    var openID: OpenID
    var position: DataPosition

    init(endOf source: SiteReplica) {
        openID = source.entry.openID
        position = source.entry.end
    }

    /// Returns whether the replica has been neither reopened nor compacted since the cursor was
    /// taken.
    func isValid(for source: SiteReplica) -> Bool {
        openID == source.entry.openID && position.file == source.entry.end.file
    }
}

/// The files in which a volume still differs between the sites, although all its changes were
/// copied.
struct Remainder: Sendable {
    /// The number of files that the standby may not replace.
    var disputed: UInt64 = 0
    /// The number of files that the source cannot read.
    var damaged: UInt64 = 0
    /// Whether the sites differ in a file that has expired.
    var hasExpired = false
    /// The first of the disputed and damaged keys.
    private(set) var sample: Set<NeedleKey> = []
    /// Whether a key of the sample has changed since it was counted, so that the counts may be too
    /// high.
    var isOutdated = false

    var isEmpty: Bool { disputed == 0 && damaged == 0 && !hasExpired }

    /// Adds keys to one of the counts, except those that the sample shows to be counted already.
    mutating func note(_ keys: [NeedleKey], as count: WritableKeyPath<Remainder, UInt64>) {
        guard !keys.isEmpty else { return }
        self[keyPath: count] = max(
            1, self[keyPath: count] + UInt64(keys.count { !sample.contains($0) }))
        sample.formUnion(keys.prefix(max(0, 256 - sample.count)))
    }
}

/// Brings one volume of the standby up to the source's state at the start of a round.
///
/// With a cursor, the pass copies the changes after it. Without one, or if the cursor turns out to
/// be invalid, it compares the two replicas.
struct VolumePass: Sendable {
    private var copier: FileCopier
    /// What holds records back until their chunks have arrived; `nil` unless the volume has names.
    private var names: NameCopier?
    /// A time at which all of the standby's files came from the source; see ``Verdict``.
    private let trustedAt: Duration?
    private let lease: Lease
    private let promise: LagPromise?
    /// Where the pass continues in the source; `nil` makes it compare the replicas.
    private(set) var cursor: SourceCursor?
    private(set) var remainder: Remainder
    /// How the copies of this pass have changed the standby's digest.
    private(set) var delta = ReplicaDigest()
    /// The number of files that changed while they were copied, and so need another pass.
    private var missed = 0
    /// Why the standby has not taken a file; the rest of the pass then brings only deletes.
    private var refusal: StepError?

    init(
        _ copier: FileCopier, names: NameCopier?, from cursor: SourceCursor?, remainder: Remainder,
        trustedAt: Duration?, lease: Lease, promise: LagPromise?
    ) {
        self.copier = copier
        self.names = names
        self.cursor = cursor
        self.remainder = remainder
        self.trustedAt = trustedAt
        self.lease = lease
        self.promise = promise
    }

    var waiting: WaitingNames { names?.waiting ?? WaitingNames() }

    private var source: SiteReplica { copier.stream.source }
    private var environment: any MirrorEnvironment { copier.stream.throttle.environment }

    mutating func run() async throws(StepError) {
        while let position = cursor?.position, position.offset < source.entry.end.offset {
            let reply = try await source.read(.changes(after: position))
            guard let end = reply.end, end.offset > position.offset else {
                cursor = nil
                break
            }
            if reply.keys.contains(where: { remainder.sample.contains($0.key) }) {
                remainder.isOutdated = true
            }
            copier.stream.bytesPerFile =
                (end.offset - position.offset) / UInt64(max(1, reply.keys.count))
            try await follow(reply.keys.map { ($0.key, $0.content) })
            cursor?.position = end
        }
        if cursor == nil {
            cursor = SourceCursor(endOf: source)
            remainder = Remainder()
            names?.beginComparison()
            try await source.forEachDifference(from: copier.target) { rows throws(StepError) in
                try await promise?.check(rows, on: source, environment)
                try await follow(rows.map { ($0.key, $0.own?.content) })
            }
        }
        for keys in (try await names?.dueKeys() ?? []).batches(of: PeerRead.keyLimit) {
            let states = try await KeyStates(Array(keys), on: source, environment)
            try await follow(keys.map { ($0, states[$0]?.content) })
        }
        if let refusal { throw refusal }
        guard missed == 0 else {
            throw StepError(.stale, "\(Quantity.count(missed, "file")) changed during the copy")
        }
    }

    /// Copies or deletes those of the keys that differ between the sites.
    ///
    /// Each hint has the fingerprint that was last seen on the source, which is `nil` if it had no
    /// file.
    private mutating func follow(_ hints: [(key: NeedleKey, content: UInt64?)])
        async throws(StepError)
    {
        let standby = try await KeyStates(hints.map(\.key), on: copier.target, environment)
        // Without the lease, another process may have copied newer files from another replica by
        // now.
        guard lease.isHeld(at: environment.now) else {
            throw StepError(.stale, "the masters have not answered for too long")
        }
        let differing = hints.filter {
            standby[$0.key]?.content != $0.content || standby[$0.key]?.isDamaged == true
        }.map(\.key)
        // A contested key has a file on the standby, which only a verdict may replace.
        let contested = differing.filter { standby[$0]?.content != nil }
        var wanted = differing.filter { standby[$0]?.content == nil }
        var deleted = [NeedleKey]()
        var disputed = [NeedleKey]()
        let primary = try await KeyStates(contested, on: source, environment)
        for key in contested {
            switch Verdict(key, standby: standby, primary: primary, trustedAt: trustedAt) {
            case .equal: break
            case .expired: remainder.hasExpired = true
            case .disputed: disputed.append(key)
            case .replace:
                if primary[key]?.content == nil { deleted.append(key) } else { wanted.append(key) }
            }
        }
        names?.forget(Set(hints.map(\.key)).subtracting(wanted))
        var outcome = try await copier.copy([], deleting: deleted, over: standby)
        do {
            if refusal == nil { outcome.add(try await copy(wanted, over: standby)) }
        } catch {
            // The pass goes on with the deletes, which a full disk accepts and needs to get room
            // again.
            guard error.kind == .refused || error.kind == .failed else { throw error }
            refusal = error
        }
        remainder.note(disputed, as: \.disputed)
        remainder.note(outcome.damaged, as: \.damaged)
        if outcome.hasAbsent { remainder.hasExpired = true }
        delta = delta.adding(outcome.delta)
        missed += outcome.missed
    }

    private mutating func copy(_ keys: [NeedleKey], over states: KeyStates)
        async throws(StepError) -> FileCopier.Outcome
    {
        if let outcome = try await names?.copy(keys, with: copier, over: states) { return outcome }
        return try await copier.copy(keys, over: states)
    }
}
