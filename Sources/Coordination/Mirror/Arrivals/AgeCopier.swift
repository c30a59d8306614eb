import Model
import ReplicaControl
import Synchronization

/// Gives the replicas of a complete copy the age of their original, by which the rules take their steps.
struct AgeCopy: Sendable {
    let source: SiteReplica
    let targets: [SiteReplica]
    /// How far the clock of the targets' leader is ahead of the source's, in seconds.
    ///
    /// A source whose clock is ahead may have jumped there, so that difference makes no volume older.
    private let lead: UInt64

    /// Returns `nil` if no target is known to be younger than the source.
    ///
    /// An earlier release does not list its ages. Such a source is asked only if `mayAsk`.
    init?(
        from source: SiteReplica, of sourceSite: TimedOverview, to targets: [SiteReplica],
        of targetSite: TimedOverview, mayAsk: Bool
    ) {
        let clock = targetSite.overview.unixSeconds
        let lead = clock - min(clock, sourceSite.overview.unixSeconds)
        guard !source.entry.hasTTL, source.entry.lastWrite != nil || mayAsk else { return nil }
        let latest =
            (source.entry.lastWrite ?? 0) &+ lead &+ UInt64(Verdict.tolerance.components.seconds)
        self.source = source
        self.targets = targets.filter { $0.entry.lastWrite ?? 0 > latest }
        self.lead = lead
        if self.targets.isEmpty || source.entry.lastWrite == 0 { return nil }
    }

    func run() async throws(StepError) {
        let lastWrite: UInt64
        if let listed = source.entry.lastWrite {
            lastWrite = listed
        } else {
            lastWrite = try await source.site.lastWrite(of: source.entry.volume, on: source.server)
        }
        guard lastWrite > 0 else { return }
        for target in targets {
            try await target.site.backdate(
                Backdating(
                    volume: target.entry.volume, openID: target.entry.openID, digest: target.digest,
                    lastWrite: lastWrite &+ lead), on: target.server)
        }
    }
}

/// Runs the ``AgeCopy`` of each volume beside the rounds, because no lag depends on an age.
final class AgeCopier: Sendable {
    /// The maximum number of copies under way.
    private static let limit = 4

    private struct State {
        var waiting: [VolumeID: AgeCopy] = [:]
        var running: Set<VolumeID> = []
    }

    private let environment: any MirrorEnvironment
    private let state = Mutex(State())

    init(_ environment: any MirrorEnvironment) { self.environment = environment }

    /// Queues a copy in place of the volume's earlier one.
    func add(_ copy: AgeCopy) { state.withLock { $0.waiting[copy.source.entry.volume] = copy } }

    /// Starts the next copies; each round calls this, and so does each copy that ends.
    func advance() {
        let due = state.withLock { state -> [AgeCopy] in
            let ids = state.waiting.keys.filter { !state.running.contains($0) }
                .sorted().prefix(Self.limit - state.running.count)
            state.running.formUnion(ids)
            return ids.compactMap { state.waiting.removeValue(forKey: $0) }
        }
        for copy in due { _ = environment.spawn { [self] in await run(copy) } }
    }

    private func run(_ copy: AgeCopy) async {
        // After a longer failure, the server's return brings the volume back into the rounds.
        try? await environment.retrying(for: SiteRoles.patience, if: { $0.kind == .unreachable }) {
            () throws(StepError) in try await copy.run()
        }
        state.withLock { _ = $0.running.remove(copy.source.entry.volume) }
        advance()
    }
}
