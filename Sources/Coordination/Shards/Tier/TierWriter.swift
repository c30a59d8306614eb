import Locks
import Model
import Needles
import ReplicaControl

/// Uploads a replica's data file to the object store, cut into parts that are ordinary objects.
///
/// An encoding has the checksum of its base before the first part is sent. All attempts at it
/// therefore write the same bytes, and each can use what the others have left.
package final class TierWriter: Sendable {
    /// The number of unfinished uploads whose checksums are kept; others are computed again.
    private static let planLimit = 1024

    private let partBytes: UInt32
    /// The number of parts that are in memory and under way at a time.
    private let lanes: Int
    private let plans = Mutex<[VolumeID: UploadPlan]>([:])

    package init(partBytes: UInt32 = 16 << 20, lanes: Int = 4) {
        self.partBytes = partBytes
        self.lanes = lanes
    }

    /// Completes an encoding from the replica as it is now, or checks that a complete one is its beginning.
    ///
    /// Returns `nil` if the replica has other bytes.
    func describe(
        _ volume: Volume, openedAs openID: OpenID, as encoding: Encoding,
        for store: any TierStore, _ progress: ShardProgress
    ) throws -> Encoding? {
        // A listing shows wrong settings before the whole replica is read.
        let folder = TierFolder(volume: volume.id, encoding: encoding.id)
        try store.waiting(JobPatience { progress.isCancelled }).list(prefix: folder.prefix) { _ in }
        return try plan(encoding, from: volume, openID, progress)?.plan.encoding
    }

    /// Stores the parts that the bucket lacks, for an encoding that `describe` has completed.
    func upload(
        _ volume: Volume, openedAs openID: OpenID, as encoding: Encoding, to store: any TierStore,
        _ progress: ShardProgress
    ) throws -> Encoding {
        let folder = TierFolder(volume: volume.id, encoding: encoding.id)
        // Without the checksum, a duplicate request could find a longer data file, and replace parts.
        guard encoding.isComplete else {
            throw StepError(.refused, "the upload to \(folder.prefix) has no checksum")
        }
        do {
            guard let (plan, snapshot) = try plan(encoding, from: volume, openID, progress) else {
                throw UploadPlan.Outdated()
            }
            try TierUpload(plan, of: snapshot, into: folder, of: store, progress).run(
                lanes: lanes)
            plans.withLock { $0[volume.id] = nil }
            return plan.encoding
        } catch is UploadPlan.Outdated {
            plans.withLock { $0[volume.id] = nil }
            throw StepError(
                .stale, "volume \(volume.id) was rewritten during its upload: try again")
        }
    }

    private func plan(
        _ wanted: Encoding, from volume: Volume, _ openID: OpenID, _ progress: ShardProgress
    ) throws -> (plan: UploadPlan, snapshot: DataSnapshot)? {
        let snapshot = try volume.snapshotForBase(acceptsThin: true)
        if let known = plans.withLock({ $0[volume.id] }), known.encoding == wanted,
            known.source == (openID, snapshot.revision)
        {
            return (known, snapshot)
        }
        let size = (snapshot.length + 7) / 8 * 8
        var encoding = wanted
        if !wanted.isComplete {
            encoding.baseSize = size
            encoding.pageSize = partBytes
        }
        guard encoding.baseSize <= size, encoding.pageSize == partBytes else { return nil }
        guard encoding.partCount <= TierFolder.partLimit else {
            throw StepError(
                .refused, "volume \(volume.id) is too large for \(TierFolder.partLimit) objects")
        }
        let plan = try UploadPlan(encoding, reading: snapshot, openedAs: openID, progress)
        guard !wanted.isComplete || plan.encoding == wanted else { return nil }
        plans.withLock { plans in
            if plans.count >= Self.planLimit { plans = [:] }
            plans[volume.id] = plan
        }
        return (plan, snapshot)
    }
}
