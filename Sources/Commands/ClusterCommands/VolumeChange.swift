import AdminClient
import ClusterClient
import CommandSupport
import Model

/// A command that changes volumes of a running cluster, and chooses them in one place.
///
/// The dry run describes each target of ``plan(_:)``, and the real run performs the same targets.
/// So every check that can stop the whole command belongs in the plan.
protocol VolumeChange: Previewable, Sendable {
    associatedtype Target: VolumeTarget

    var admin: AdminFlags { get }
    /// Whether ``perform(_:_:_:)`` fails while another client holds the admin lock.
    var needsLock: Bool { get }
    /// The check of the targets' buckets, if the command can give up files.
    var bucketCheck: BucketCheck? { get }
    /// The line to print if the real run has no result.
    var idleText: String? { get }

    /// Chooses the targets; this method may only read.
    func plan(_ cluster: AdminSession) async throws -> [Target]
    /// Returns what would happen to a target, or `nil` if nothing would; this method may only read.
    ///
    /// An error is the reason why the change would fail.
    func describe(_ target: Target, _ cluster: AdminSession) async throws -> String?
    /// Throws unless the user agrees to the real run.
    func confirm(_ targets: [Target]) throws
    /// Changes the targets, and records each result.
    func perform(_ targets: [Target], _ cluster: AdminSession, _ outcomes: Outcomes) async throws
}

extension VolumeChange {
    var needsLock: Bool { false }
    var bucketCheck: BucketCheck? { nil }
    var idleText: String? { nil }

    func confirm(_ targets: [Target]) throws {}

    func preview(_ preview: Preview) throws {
        try AdminSession.running(admin.masters) { cluster in
            if needsLock { try await cluster.checkUnlocked() }
            for target in try await plan(cluster) {
                await preview.ask(volume: target.id) { try await describe(target, cluster) }
            }
        }
    }

    func run() throws {
        let targets = try AdminSession.running(admin.masters) { try await plan($0) }
        try confirm(targets)
        let buckets = try bucketCheck.map {
            try BucketsAtStake(targets.map(\.id), admin.masters, check: $0)
        }
        defer { buckets?.review() }
        let outcomes = Outcomes(admin.format)
        try AdminSession.running(admin.masters) { try await perform(targets, $0, outcomes) }
        if outcomes.isEmpty, admin.format == .text, let idleText { Terminal.out(idleText) }
        try outcomes.finish()
    }
}

/// What a ``VolumeChange`` has chosen for one volume.
protocol VolumeTarget: Sendable {
    var id: VolumeID { get }
}

extension VolumeID: VolumeTarget {
    var id: VolumeID { self }
}

extension ListedVolume: VolumeTarget {}
