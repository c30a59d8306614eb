package import Allocation
package import Model
package import ReplicaControl

/// What the jobs of one leader term need: its state, Raft, volume servers and time.
///
/// Once the term has ended, everything that can throw throws ``StepError/Kind/cancelled``. Every wait ends early
/// when its task is cancelled. The simulator supplies its own, so this module reads no clock and starts no thread.
package protocol ClusterEnvironment: Sendable {
    /// Runs `body` with exclusive access to the scheduler, and a map that does not change meanwhile.
    ///
    /// Afterwards the owner applies ``Scheduler/takeRestrictionChanges()``.
    func withState<R: Sendable>(
        _ body: (inout Scheduler, any ClusterMap, Conditions) -> R
    ) throws(StepError) -> R

    /// Returns when ``Conditions/stateVersion`` is no longer `stateVersion`, or after `limit`.
    func waitForStateChange(after stateVersion: UInt64, within limit: Duration) async
    /// Pauses without waking for state changes; throws when the term has ended or the task is cancelled.
    func sleep(_ duration: Duration) async throws(StepError)
    /// Increments ``Conditions/stateVersion``, which wakes waiting jobs.
    func notifyStateChanged()

    /// Commits a change. On return the map shows it, and its volume is dirty.
    ///
    /// While the catalog is off, only the leader's memory changes. Calls made at the same time share an entry.
    func commit(_ change: CatalogChange) async throws(StepError) -> CatalogOutcome

    /// Sends a directive. Short ones to one server that are sent at the same time share a message.
    func perform(
        _ directive: Directive, on server: ConnectedServer, timeout: Duration
    ) async throws(StepError) -> DirectiveReply

    /// Calls a method that SeaweedFS has too. `progress` hears how many bytes a copy has.
    @discardableResult
    func call(
        _ call: ServerOperation, on server: ConnectedServer,
        progress: @escaping @Sendable (UInt64) -> Void
    ) async throws(StepError) -> CallResult

    func log(_ level: ClusterLogLevel, _ message: String)
}

package enum ClusterLogLevel: Sendable { case debug, info, warning, error }

/// What the leader asks of any volume server.
package enum ServerOperation: Sendable, Hashable {
    case create(VolumeInfo, preallocate: UInt64, timeout: Duration)
    /// Copies a volume from another server. A joining copy opens inactive, and may lack the latest changes.
    case copy(VolumeID, from: PeerAddress, isJoining: Bool)
    /// A volume that is not there is ``StepError/Kind/notFound``.
    case delete(VolumeID, DeletionScope)
    case configure(VolumeID, ReplicaPlacement)
    /// Ends the hold of an earlier release's move.
    case resume(VolumeID)
    case countUniqueFiles(LegacyComparison)
    case measureGarbage(VolumeID)
    case compact(VolumeID)
    case commitCompaction(VolumeID)
    case discardCompaction(VolumeID)
}

/// What a server deletes of a volume that it may have in more than one directory.
package enum DeletionScope: Sendable, Hashable {
    /// The open replica, if it has no files.
    case emptyReplica
    /// The open replica; the server then opens a second copy, if it has one.
    case replica
    case allCopies
}

/// Counts the files and deletes of a replica that none of the others has, without fingerprints.
package struct LegacyComparison: Sendable, Hashable {
    package let volume: VolumeName
    package let others: [PeerAddress]
    /// A member should equal the others; any other replica is expected to have older versions.
    package let isMember: Bool
    /// Whether checksums are compared; otherwise files of the same size count as equal.
    package let isThorough: Bool
}

package struct CallResult: Sendable, Hashable {
    /// What ``ServerOperation/countUniqueFiles(_:)`` found.
    package var files: UInt64
    /// What ``ServerOperation/measureGarbage(_:)`` found, 0 to 1.
    package var garbage: Double
    /// The volume's size in bytes after ``ServerOperation/commitCompaction(_:)``.
    package var size: UInt64 = 0

    package init(files: UInt64 = 0, garbage: Double = 0) {
        self.files = files
        self.garbage = garbage
    }
}

extension ClusterEnvironment {
    package func sleep(_ duration: Duration) async throws(StepError) {
        _ = try await wait(within: duration) { _, _, _ in Bool?.none }
    }

    /// Waits until `body` finds something, for at most `limit`.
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
            // The admin lock and the warm-up end without a notification.
            await waitForStateChange(
                after: conditions.stateVersion, within: min(end - conditions.now, .seconds(1)))
        }
    }
}

extension Sequence where Element: Sendable {
    /// Runs `body` for all elements at the same time; the results are in their order.
    func inParallel<R: Sendable>(
        _ body: @escaping @Sendable (Element) async throws(StepError) -> R
    ) async -> [Result<R, StepError>] {
        await withTaskGroup(of: (Int, Result<R, StepError>).self) { group in
            for (index, element) in enumerated() {
                group.addTask {
                    do throws(StepError) {
                        let value = try await body(element)
                        return (index, .success(value))
                    } catch {
                        return (index, .failure(error))
                    }
                }
            }
            var results: [(Int, Result<R, StepError>)] = []
            for await result in group { results.append(result) }
            return results.sorted { $0.0 < $1.0 }.map(\.1)
        }
    }
}
