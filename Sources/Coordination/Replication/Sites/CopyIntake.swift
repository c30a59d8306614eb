package import Model
package import Needles
package import ReplicaControl
import Locks

/// A write or delete that comes from the other site of a mirror.
package final class FileCopy: Sendable {
    package let change: ReconciledChange
    package let generation: UInt64
    /// The file's fingerprints before and after the change; only the member that coordinates it
    /// checks them.
    private let condition: (before: UInt64, after: UInt64)?

    package init(
        _ change: ReconciledChange, generation: UInt64,
        condition: (before: UInt64, after: UInt64)? = nil
    ) {
        self.change = change
        self.generation = generation
        self.condition = condition
    }

    /// Applies the change to one replica.
    ///
    /// If it `isRepeated`, an earlier attempt may have applied it, so its own result also meets the
    /// condition.
    package func apply(
        to volume: Volume, isRepeated: Bool,
        _ completion: @escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void
    ) {
        var receipt = ChangeReceipt()
        if case .write(_, _, let content, _) = change {
            receipt.checksum = content.checksum ?? content.body.checksum
        }
        let expected = condition.map { isRepeated ? [$0.before, $0.after] : [$0.before] } ?? []
        volume.apply(copy: change, expecting: expected) { [receipt] in
            completion($0.map { receipt })
        }
    }
}

/// Assembles and verifies the records that a mirror sends, and submits each as a replicated change.
///
/// An unfinished record is kept between requests, so that a large file survives a broken link.
package final class CopyIntake: Sendable {
    /// A closure that replicates a copy on all members of its volume.
    package typealias Submit = @Sendable (FileCopy, Volume) async -> ChangeOutcome<ChangeReceipt>

    /// The maximum number of unfinished records.
    private static let partialLimit = 128
    /// How long an unfinished record waits for its next piece.
    private static let partialLifetime = Duration.seconds(600)
    /// The maximum number of changes that one request has under way.
    private static let window = 64

    private struct State {
        /// The unfinished records by their transfer ids, each with the time of its last piece.
        var partials: [UInt64: (record: RecordFetcher.Partial, at: Duration)] = [:]
        /// The number of requests that are applying changes, by volume.
        var requests: [VolumeID: Int] = [:]
    }

    private let host: ReplicaHost
    private let submit: Submit
    private let state = Mutex(State())

    package init(_ host: ReplicaHost, submit: @escaping Submit) {
        self.host = host
        self.submit = submit
    }

    /// The volumes to which copies are being applied.
    package var busyVolumes: [VolumeID] { state.withLock { Array($0.requests.keys) } }

    /// Applies a mirror's request, and returns an outcome for each file.
    ///
    /// After an error, any of the files may have been applied.
    package func take(_ request: CopyRequest) async throws(StepError) -> [CopyRequest.Outcome] {
        let id = request.volume
        let volume = try host.addressed(request.volume, request.openID).volume
        if let reason = host.site.refusal(generation: request.generation) {
            throw StepError(.stale, reason)
        }
        guard (1...PeerRead.keyLimit).contains(request.files.count) else {
            throw StepError(
                .refused, "volume \(id): expected 1 to \(PeerRead.keyLimit) files in a copy")
        }
        guard let records = try await assemble(request, for: volume) else { return [.partial] }
        state.withLock { $0.requests[id, default: 0] += 1 }
        defer {
            // The last request removes the entry, so that `busyVolumes` no longer lists the volume.
            state.withLock { $0.requests[id] = $0.requests[id].flatMap { $0 > 1 ? $0 - 1 : nil } }
        }
        var outcomes: [CopyRequest.Outcome] = []
        for window in records.indices.batches(of: CopyIntake.window) {
            let results = await window.inParallel {
                [self] index throws(StepError) in
                try await apply(
                    records[index], request.files[index], request.generation, to: volume)
            }
            for result in results { outcomes.append(try result.get()) }
        }
        return outcomes
    }

    /// Gives a replica whose copy is complete the age of its original.
    package func take(_ request: Backdating) async throws(StepError) {
        let volume = try host.addressed(request.volume, request.openID).volume
        try await host.environment.run(for: volume.id, isLong: false) {
            try volume.backdate(
                to: request.lastWrite, ifDigestIs: (request.digest.sum, request.digest.files))
        }
    }

    /// Replicates one record or delete, on the condition that the file is still the expected one.
    private func apply(
        _ record: RecordFetcher.Outcome, _ file: CopyRequest.File, _ generation: UInt64,
        to volume: Volume
    ) async throws(StepError) -> CopyRequest.Outcome {
        // An absent record becomes a delete, and fingerprint 0 stands for no file.
        var change = ReconciledChange.delete(file.piece.key)
        var fingerprint = UInt64(0)
        switch record {
        case .absent: break
        case .intact(let record):
            change = .write(
                record.key, cookie: record.cookie, content: record.content,
                appendTime: record.appendTime)
            fingerprint = record.fingerprint
        // An unusable record is not applied. The outcome `.changed` makes the mirror count the file
        // as missed, without failing the other files of the request.
        case .damaged, .garbled: return .changed
        }
        switch await submit(
            FileCopy(change, generation: generation, condition: (file.expected, fingerprint)),
            volume)
        {
        case .success: return .applied(fingerprint)
        case .failure(.local(.conditionFailed)): return .changed
        case .failure(let error):
            throw StepError(volume.isLowOnSpace ? .refused : .failed, error.description)
        }
    }

    /// Verifies and returns the records of a request, or `nil` if it is one piece of a record that
    /// needs more.
    private func assemble(_ request: CopyRequest, for volume: Volume) async throws(StepError)
        -> [RecordFetcher.Outcome]?
    {
        let kept = state.withLock { $0.partials.removeValue(forKey: request.transfer) }?.record
        let earlier = request.offset > 0 ? kept : nil
        if let earlier, earlier.received > request.offset {
            // The piece is repeated, because the sender has not heard that it arrived.
            keep(earlier, as: request.transfer)
            return nil
        }
        guard (earlier?.received ?? 0) == request.offset else {
            throw StepError(
                .stale, "volume \(volume.id): the start of a large file is no longer here")
        }
        let (outcomes, rest) = try await host.environment.run(for: volume.id, isLong: false) {
            try RecordFetcher.take(request.files.map(\.piece), after: earlier, for: volume)
        }
        guard let rest else { return outcomes.map(\.outcome) }
        guard request.files.count == 1 else {
            throw StepError(.refused, "volume \(volume.id): a piece of a record must be sent alone")
        }
        keep(rest, as: request.transfer)
        return nil
    }

    /// Keeps an unfinished record until its next piece comes, or its lifetime ends.
    private func keep(_ record: RecordFetcher.Partial, as transfer: UInt64) {
        let now = host.environment.now
        state.withLock { state in
            if state.partials.count == CopyIntake.partialLimit,
                let oldest = state.partials.min(by: { $0.value.at < $1.value.at })
            {
                state.partials[oldest.key] = nil
            }
            state.partials[transfer] = (record, now)
        }
        host.environment.after(CopyIntake.partialLifetime) { [self] in
            state.withLock { if $0.partials[transfer]?.at == now { $0.partials[transfer] = nil } }
        }
    }
}
