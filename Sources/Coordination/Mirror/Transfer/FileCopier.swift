import Model
import ReplicaControl

/// Copies and deletes files in a replica, so that their keys get the state that they have on the
/// other site.
///
/// Each change is conditional on the target's state, which was read before the source's. So a copy
/// that arrives late, or from a second process, cannot undo a newer one.
struct FileCopier: Sendable {
    struct Outcome: Sendable {
        /// What the changes have added to the target's digest.
        var delta = ReplicaDigest()
        /// The keys that the target has changed.
        var applied: [NeedleKey] = []
        /// The keys whose records the source cannot read.
        var damaged: [NeedleKey] = []
        /// The number of files that were not copied, because they changed on either site meanwhile.
        var missed = 0
        /// Whether a listed file had expired or gone when it was fetched.
        var hasAbsent = false

        mutating func add(_ other: Outcome) {
            delta = delta.adding(other.delta)
            applied += other.applied
            damaged += other.damaged
            missed += other.missed
            hasAbsent = hasAbsent || other.hasAbsent
        }
    }

    /// The most transfers that one volume has under way.
    private static let lanes = 4
    /// The fewest keys that justify another transfer.
    private static let keysPerLane = 32

    var stream: RecordStream
    let target: SiteReplica
    /// The generation of the target's site.
    let generation: UInt64

    /// Copies the records of `keys`, and deletes the files of `deleted`.
    ///
    /// `states` are the target's states that each change expects to find.
    func copy(_ keys: [NeedleKey], deleting deleted: [NeedleKey] = [], over states: KeyStates)
        async throws(StepError) -> Outcome
    {
        var all = try await send(deleted.map { .init(key: $0, condition: .absent) }, over: states)
        let lanes = keys.batches(
            of: max(Self.keysPerLane, (keys.count + Self.lanes - 1) / Self.lanes))
        let results = await lanes.inParallel { lane throws(StepError) in
            let keys = Array(lane)
            var outcome = Outcome()
            var transfer = UInt64(0)
            let replaced = try await stream.deliver(keys) { pieces, offset throws(StepError) in
                if offset == 0 { transfer = stream.throttle.environment.random() }
                if pieces.contains(where: { $0.condition == .absent }) { outcome.hasAbsent = true }
                outcome.add(
                    try await send(pieces, over: states, transfer: transfer, offset: offset))
            }
            outcome.missed += replaced
            return outcome
        }
        for result in results { all.add(try result.get()) }
        return all
    }

    /// Sends records that were fetched before, each as the list of its pieces.
    func send(whole records: [[PeerReadReply.Piece]], over states: KeyStates)
        async throws(StepError) -> Outcome
    {
        var outcome = Outcome(hasAbsent: records.contains { $0[0].condition == .absent })
        var batch: [PeerReadReply.Piece] = []
        var bytes = 0
        for pieces in records where pieces.count == 1 {
            if bytes + pieces[0].bytes.count > PeerRead.byteLimit {
                outcome.add(try await send(exchange(&batch, with: []), over: states))
                bytes = 0
            }
            batch += pieces
            bytes += pieces[0].bytes.count
        }
        outcome.add(try await send(batch, over: states))
        for pieces in records where pieces.count > 1 {
            let transfer = stream.throttle.environment.random()
            var offset: UInt64 = 0
            for piece in pieces {
                outcome.add(
                    try await send([piece], over: states, transfer: transfer, offset: offset))
                offset += UInt64(piece.bytes.count)
            }
        }
        return outcome
    }

    /// Sends whole records, or one piece of a large record, to the target.
    private func send(
        _ pieces: [PeerReadReply.Piece], over states: KeyStates, transfer: UInt64 = 0,
        offset: UInt64 = 0
    ) async throws(StepError) -> Outcome {
        var outcome = Outcome(damaged: pieces.filter { $0.condition == .damaged }.map(\.key))
        let files = pieces.map { CopyRequest.File($0, expecting: states[$0.key]?.content ?? 0) }
            .filter { file in
                let deletesFile = file.piece.condition == .absent && file.expected != 0
                return file.piece.condition == .present || deletesFile
            }
        guard !files.isEmpty else { return outcome }
        var request = CopyRequest(
            volume: target.entry.volume, openID: target.entry.openID, generation: generation,
            files: files)
        request.transfer = transfer
        request.offset = offset
        let results: [CopyRequest.Outcome]
        do {
            results = try await target.site.copy(request, to: target.server)
        } catch {
            guard error.kind == .failed, target.entry.isMarkedReadOnly else { throw error }
            throw StepError(
                .failed,
                "\(error); remove the mark: `weed volume mark -writable \(request.volume) "
                    + "-master=\(target.site.name.shellWord)`")
        }
        guard results.count == files.count else {
            throw StepError(.failed, "\(target.server) did not answer for every file")
        }
        for (file, result) in zip(files, results) {
            switch result {
            case .partial: break
            case .changed: outcome.missed += 1
            case .applied(let new):
                outcome.applied.append(file.piece.key)
                // A fingerprint of 0 stands for no file, so `min(1, …)` counts the files before and
                // after.
                outcome.delta = outcome.delta.adding(
                    .init(sum: new &- file.expected, files: min(1, new) &- min(1, file.expected)))
            }
        }
        return outcome
    }
}
