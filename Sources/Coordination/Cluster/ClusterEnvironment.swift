package import Allocation
package import Model
package import ReplicaControl

/// The interface through which the jobs of one leader term access state, Raft, volume servers and
/// time.
///
/// Once the term has ended, every throwing method throws ``StepError/Kind/cancelled``. Every wait
/// ends early when its task is cancelled. The simulator has its own implementation, so this module
/// must not read a clock or start a thread.
package protocol ClusterEnvironment: Sendable {
    /// What this leader knows of its mirror.
    var siteMemory: SiteMemory { get throws(StepError) }

    /// Runs `body` with exclusive access to the scheduler and an unchanging view of the cluster.
    ///
    /// Afterwards the implementation must block or unblock assigns to the volumes in
    /// ``Scheduler/takeRestrictionChanges()``.
    func withState<R: Sendable>(
        _ body: (inout Scheduler, any ClusterMap, Conditions) -> R
    ) throws(StepError) -> R

    /// Returns when ``Conditions/stateVersion`` is no longer `stateVersion`, or after `limit`.
    func waitForStateChange(after stateVersion: UInt64, within limit: Duration) async
    /// Pauses without waking for state changes; throws when the term has ended or the task is cancelled.
    func sleep(_ duration: Duration) async throws(StepError)
    /// Increments ``Conditions/stateVersion``, which wakes waiting jobs.
    func notifyStateChanged()

    /// Commits catalog changes through Raft, applies them, and has the scheduler check their volumes.
    ///
    /// Each change succeeds or fails by itself, and concurrent calls share a Raft entry. Until an
    /// upgrade enables the catalog, changes are applied only in the leader's memory.
    func commit(_ changes: [CatalogChange]) async -> [Result<CatalogOutcome, StepError>]

    /// Throws unless this master still led at some moment after the call began.
    func confirmLeadership() async throws(StepError)

    /// Sends a directive and returns the reply.
    ///
    /// Quick directives that are sent to one server at the same time are batched into one message.
    /// `progress` receives how far a long one is, as a part of the volume's size.
    func perform(
        _ directive: Directive, on server: ConnectedServer, timeout: Duration,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(StepError) -> DirectiveReply

    /// Performs an operation on a server; `progress` receives the number of bytes that are done.
    @discardableResult
    func call(
        _ call: ServerOperation, on server: ConnectedServer,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(StepError) -> CallResult

    /// Returns an encoding with a random id, which begins now.
    func newEncoding(_ ratio: ShardRatio?) -> Encoding

    func log(_ level: ClusterLogLevel, _ message: String)
}

package enum ClusterLogLevel: Sendable {
    case debug, info, warning, error
    /// An error that only a bug in this module can cause, and that fails a simulation.
    case bug
}

/// An operation that the leader can request even from servers that do not execute directives.
package enum ServerOperation: Sendable, Hashable {
    case create(VolumeInfo, preallocate: UInt64, timeout: Duration)
    /// Copies a volume from another server, to a disk of the given type.
    ///
    /// With `isJoining`, the new replica may lack the latest changes, and waits to be activated.
    case copy(VolumeID, from: PeerAddress, diskType: String, isJoining: Bool)
    /// Deletes a volume; fails with ``StepError/Kind/notFound`` if the server does not have it.
    case delete(VolumeID, DeletionScope)
    case configure(VolumeID, ReplicaPlacement)
    case countUniqueFiles(LegacyComparison)
    case measureGarbage(VolumeID)
    /// Keeps the files that were deleted after the Unix second `undoCutoff`, if there is one.
    case compact(VolumeID, undoCutoff: UInt64? = nil)
    case commitCompaction(VolumeID)
    case discardCompaction(VolumeID)
    /// An operation that only weed has; progress is in bytes of the base.
    case shards(ShardOperation)
}

/// Selects which replicas to delete, since a server may have a volume in several directories.
package enum DeletionScope: Sendable, Hashable {
    /// The open replica, if it has no files.
    case emptyReplica
    /// The open replica; the server then opens a duplicate from another directory, if there is one.
    case replica
    case allCopies
}

/// A request to count the files and deletes that only one replica has, in a way that also works
/// with SeaweedFS.
package struct LegacyComparison: Sendable, Hashable {
    package let volume: VolumeName
    package let others: [PeerAddress]
    /// Whether the compared replica is a member, and so should equal the replicas on `others`.
    ///
    /// A non-member may have older versions of files.
    package let isMember: Bool
    /// Whether checksums are compared; otherwise files of the same size count as equal.
    package let isThorough: Bool
}

package struct CallResult: Sendable, Hashable {
    /// The result of ``ServerOperation/countUniqueFiles(_:)``.
    package var files: UInt64
    /// The garbage ratio from ``ServerOperation/measureGarbage(_:)``, between 0 and 1.
    package var garbage: Double
    /// The volume's size in bytes after ``ServerOperation/commitCompaction(_:)``.
    package var size: UInt64 = 0
    /// The result of ``ServerOperation/shards(_:)``.
    package var shards = ShardReply()

    package init(files: UInt64 = 0, garbage: Double = 0) {
        self.files = files
        self.garbage = garbage
    }
}

extension ClusterEnvironment {
    package func sleep(_ duration: Duration) async throws(StepError) {
        _ = try await wait(within: duration) { _, _, _ in Bool?.none }
    }

    /// Commits the changes of volumes' rows, except those that break a ``RowInvariant``.
    ///
    /// - Returns: The error of each change that was not applied.
    func propose(_ changes: [(volume: VolumeID, change: CatalogChange)]) async -> [StepError?] {
        let rows: [VolumeRow?]
        do {
            rows = try withState { _, map, _ in changes.map { map.catalog[$0.volume] } }
        } catch {
            return changes.map { _ in error }
        }
        var errors = zip(changes, rows).map { refusal(of: $0.change, after: $1) }
        let sound = errors.indices.filter { errors[$0] == nil }
        for (index, result) in zip(sound, await commit(sound.map { changes[$0].change })) {
            errors[index] =
                switch result {
                case .success(.applied): nil
                case .success(.conflict):
                    StepError(
                        .stale, "volume \(changes[index].volume) changed meanwhile: try again")
                case .success(.full):
                    StepError(
                        .refused,
                        "the catalog is full: it holds \(Catalog.replicaLimit) replicas and "
                            + "\(Catalog.volumeLimit) volumes")
                case .failure(let error): error
                }
        }
        return errors
    }

    private func refusal(of change: CatalogChange, after old: VolumeRow?) -> StepError? {
        // A change of another revision is certain to end in a conflict.
        guard case .put(let row) = change, (old?.revision ?? 0) == row.revision,
            let broken = RowInvariant.check(old, row)
        else { return nil }
        let text =
            "volume \(row.id) was left unchanged, because the leader's plan breaks the rule "
            + "that \(broken.rawValue): please report this bug"
        log(.bug, text)
        return StepError(.refused, text)
    }

    /// Runs `work`, which waits for a server, and ends it as soon as that server counts as silent.
    func unlessSilent<R: Sendable>(
        _ server: ConnectedServer, _ work: @escaping @Sendable () async throws(StepError) -> R
    ) async throws(StepError) -> R {
        try await withTaskGroup(of: Result<R, StepError>?.self) { group in
            group.addTask {
                do throws(StepError) { return .success(try await work()) } catch {
                    return .failure(error)
                }
            }
            group.addTask {
                let isSilent = try? await wait(within: JobRun.longTimeout) { _, map, _ in
                    map.server(server.key)?.isSilent == true ? true : nil
                }
                return isSilent.map { _ in
                    .failure(StepError(.unreachable, "\(server.url) is not responding"))
                }
            }
            defer { group.cancelAll() }
            for await case let result? in group { return result }
            preconditionFailure("the work has a result")
        }.get()
    }

    /// Waits until `body` returns a value; returns `nil` after `limit`.
    func wait<R: Sendable>(
        within limit: Duration, for body: (inout Scheduler, any ClusterMap, Conditions) -> R?
    ) async throws(StepError) -> R? {
        var deadline: Duration?
        while true {
            let (found, conditions) = try withState { (body(&$0, $1, $2), $2) }
            if let found { return found }
            if Task.isCancelled { throw StepError(.cancelled, "stopped") }
            let end = deadline ?? conditions.now + limit
            deadline = end
            guard conditions.now < end else { return nil }
            // Poll every second, because no notification is sent when the admin lock expires or a
            // new leader stops waiting for servers to reconnect.
            await waitForStateChange(
                after: conditions.stateVersion, within: min(end - conditions.now, .seconds(1)))
        }
    }
}
