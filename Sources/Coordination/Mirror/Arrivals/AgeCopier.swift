import Model
import ReplicaControl
import Locks

/// Gives the replicas of a completely copied volume the age of their original.
///
/// A copy's records are new, so the rules would otherwise treat an old volume as young, and delay
/// its encoding or tiering.
struct AgeCopy: Sendable {
    let source: SiteReplica
    let targets: [SiteReplica]
    /// How many seconds the target site's clock is ahead of the source site's, or 0 if it is
    /// behind.
    ///
    /// A source whose clock is ahead may have jumped there, so that difference must not make a
    /// volume older.
    private let lead: UInt64

    /// Returns `nil` if no target is known to be younger than the source.
    init?(
        from source: SiteReplica, of sourceSite: TimedOverview, to targets: [SiteReplica],
        of targetSite: TimedOverview
    ) {
        let clock = targetSite.overview.unixSeconds
        let lead = clock - min(clock, sourceSite.overview.unixSeconds)
        guard !source.entry.hasTTL, source.entry.lastWrite > 0 else { return nil }
        let latest = source.entry.lastWrite &+ lead &+ UInt64(Verdict.tolerance.components.seconds)
        self.source = source
        self.targets = targets.filter { $0.entry.lastWrite > latest }
        self.lead = lead
        if self.targets.isEmpty { return nil }
    }

    func run() async throws(StepError) {
        for target in targets {
            try await target.site.backdate(
                Backdating(
                    volume: target.entry.volume, openID: target.entry.openID, digest: target.digest,
                    lastWrite: source.entry.lastWrite &+ lead), on: target.server)
        }
    }
}

/// Runs each volume's ``AgeCopy`` in the background, because the lag does not depend on ages.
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
        // A failure is dropped. When the server returns, the rounds look at the volume again and
        // queue a new copy.
        try? await environment.retrying(for: SiteRoles.patience, if: { $0.kind == .unreachable }) {
            () throws(StepError) in try await copy.run()
        }
        state.withLock { _ = $0.running.remove(copy.source.entry.volume) }
        advance()
    }
}
