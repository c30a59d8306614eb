import Allocation
import Model
import ReplicaControl

/// Executes the steps that write and verify a base, in shards or in the object store.
///
/// An ``Encoding`` describes either kind of base. A base in the object store has `nil` for its
/// `shards`, and its encoding has no `ratio`.
struct BaseRun: Sendable {
    private static let verificationPatience = Duration.seconds(30)

    let job: JobRun
    private var id: VolumeID { job.id }

    init(_ job: JobRun) { self.job = job }

    /// Returns the base of an encoding, and throws unless the catalog lists that as ready.
    func ready(_ encoding: EncodingID, in set: ReplicaSet) throws(StepError) -> Base {
        guard let entry = set.row.encodings[encoding], entry.isReady else {
            throw StepError(.stale, "the encodings of volume \(id) have changed")
        }
        return Base(entry.encoding, in: set)
    }

    /// Returns the member in `directory`, once all members are in service.
    func awaitSource(in directory: DirectoryID) async throws(StepError) -> (
        ReplicaSet, ObservedReplica, OpenID
    ) {
        let set = try await job.awaitActiveMembers()
        guard let source = set.members.first(where: { $0.directory == directory }),
            let openID = source.status?.openID
        else { throw StepError(.stale, "the members of volume \(id) have changed") }
        return (set, source, openID)
    }

    /// Lists an encoding as pending in the catalog, and has the member in `directory` write its base.
    func write(
        _ pending: Encoding, from directory: DirectoryID, _ domain: FailureDomain? = nil,
        to targets: [ShardTarget] = [], isResumed: Bool = false
    ) async throws(StepError) -> Encoding {
        let (set, source, openID) = try await awaitSource(in: directory)
        try await job.update { row throws(StepError) in
            // A prune may be deleting the objects of an upload that has been given up.
            guard !isResumed || row.encodings.lastUpload == pending else {
                throw StepError(.stale, "the last upload of volume \(id) was discarded: try again")
            }
            if row.encodings[pending.id] == nil { row.encodings.list(pending, isReady: false) }
            row.encodings.domain = domain ?? row.encodings.domain
            // `list` does nothing if the list is full, so the new entry may be missing.
            guard row.stage == .established, row.encodings[pending.id] != nil else {
                throw StepError(.stale, "volume \(id) has changed")
            }
        }
        let write = ShardWrite(
            volume: set.name, diskType: set.row.diskType, encoding: pending,
            source: .replica(openID), targets: targets.map(\.location))
        guard
            let encoding = try await ShardRun(job).perform(.write(write), on: source.server)
                .encoding,
            encoding.id == pending.id, encoding.ratio == pending.ratio, encoding.isComplete
        else {
            throw StepError(.failed, "\(source.server.url) did not describe what it has written")
        }
        // The job waits for heartbeats to report every shard. A base in the object store has no
        // shards, so it passes at once.
        try await job.awaitReport { Base(encoding, in: $0).shards?.missing.isEmpty != false }
        return encoding
    }

    /// Verifies a base that was just written, and lists its encoding as ready.
    func confirm(_ encoding: Encoding) async throws(StepError) {
        try await requireIntact(encoding)
        try await job.update { row throws(StepError) in
            guard row.encodings[encoding.id] != nil else {
                throw StepError(.stale, "the encodings of volume \(id) have changed")
            }
            row.encodings.list(encoding, isReady: true)
        }
    }

    /// Throws unless the base is intact.
    ///
    /// If `needsParity` is `false`, the base may lack as many shards as it has parity shards,
    /// because it is still readable then. Each member that is not `leaving` must find the objects
    /// itself, because servers may have different buckets.
    func requireIntact(_ encoding: Encoding, needsParity: Bool = true, leaving: [DirectoryID] = [])
        async throws(StepError)
    {
        if let ratio = encoding.ratio {
            return try await ShardRun(job).requireIntact(
                encoding, tolerating: needsParity ? 0 : ratio.parity)
        }
        let members = try job.currentReplicas().members.filter { !leaving.contains($0.directory) }
        guard !members.isEmpty else {
            throw StepError(.unreachable, "no member of volume \(id) is connected")
        }
        try await find(encoding, on: members)
    }

    /// Throws unless each of the members finds all objects of the encoding in its bucket.
    func find(_ encoding: Encoding, on members: [ObservedReplica]) async throws(StepError) {
        // A verification loses no work by failing, and an operator is waiting for its verdict.
        let patience = job.job.kind == .verify ? Self.verificationPatience : JobPatience.usualLimit
        let results = await members.inParallel { member throws(StepError) in
            try await ShardRun(job).perform(
                .findObjects(
                    id, encoding, member.status?.openID ?? 0,
                    patienceSeconds: UInt32(patience.components.seconds)), on: member.server)
        }
        for case (let member, .failure(let error)) in zip(members, results) {
            throw StepError(
                error.kind,
                "\(member.server.url) cannot read the objects of volume \(id): \(error)"
                    + (members.count > 1 ? "; all its servers need the same bucket" : "")
            )
        }
    }

    /// Verifies all of the volume's bases.
    func scrub() async throws(StepError) {
        try await ShardRun(job).scrub()
        for base in try job.currentReplicas().bases where base.shards == nil {
            try await requireIntact(base.encoding)
        }
    }
}
