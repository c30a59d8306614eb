import BucketMessages
import Bytes
import Locks
package import Model
package import Needles
package import Replication

/// A gateway's write or delete of one file, which remembers what its attempts have done.
///
/// A conditional change reaches other members only after it has been applied here, and is never
/// forwarded. So this type alone can tell whether it was acknowledged, was refused, or is unknown.
package final class BucketChange: Sendable {
    private struct Progress {
        /// Whether an attempt has passed its condition, before which nothing is written.
        var hasPassedCondition = false
        /// Whether an attempt has reached this replica's disk, or may have.
        var mayHaveEffect = false
        /// Whether a repeated delete has found nothing, which another delete would also explain.
        var isAmbiguous = false
        var hasMetSeal = false
    }

    package let id: FileID
    /// The content to store, or `nil` for a delete.
    package let content: NeedleContent?
    /// The tags of the record to replace and of the new one; `nil` for a file without conditions.
    private let tags: (expected: UInt64?, new: UInt64?)?
    /// Whether the change deletes a record that cannot be read, and so has no tag.
    private let needsDamage: Bool
    private let progress = Mutex(Progress())

    /// Creates a write of a chunk or marker, or with `nil` its delete.
    init(file id: FileID, _ bytes: ByteBuffer?) {
        self.id = id
        content = bytes.map(Self.content)
        tags = nil
        needsDamage = false
    }

    /// Creates a swap of the record that has the tag `expected`; `nil` stands for no record.
    init(record key: NeedleKey, in volume: VolumeID, expected: UInt64?, new: NameRecord?) {
        id = FileID(volume: volume, key: key, cookie: RecordKey.cookie)
        content = new.map { Self.content($0.encoded) }
        tags = (expected, new?.tag)
        needsDamage = false
    }

    /// Creates a delete that takes effect only while the record cannot be read.
    init(damagedRecord key: NeedleKey, in volume: VolumeID) {
        id = FileID(volume: volume, key: key, cookie: RecordKey.cookie)
        content = nil
        tags = nil
        needsDamage = true
    }

    private static func content(_ bytes: ByteBuffer) -> NeedleContent {
        var content = NeedleContent(body: .bytes(bytes))
        content.checksum = content.body.checksum
        return content
    }

    package var isConditional: Bool { tags != nil || needsDamage }

    /// Makes one attempt in the coordinator's replica.
    package func apply(
        to volume: Volume,
        _ completion: @escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void
    ) {
        var condition: NeedleCondition?
        if isConditional {
            condition = { [self] needle in
                guard mayReplace(needle, in: volume) else { return false }
                progress.withLock { $0.hasPassedCondition = true }
                return true
            }
        }
        let finish = { @Sendable [self] (result: Result<Void, NeedleError>) in
            completion(note(result).map { ChangeReceipt() })
        }
        guard let content else {
            return volume.delete(id.key, cookie: id.cookie, condition: condition) { [self] result in
                // Each attempt proves the damage anew, and no gateway can change a record while it lasts.
                guard needsDamage, case .failure(let error) = result,
                    volume.isDamage(error, of: id.key)
                else {
                    return finish(result.map { _ in })
                }
                volume.delete(id.key, cookie: id.cookie) { finish($0.map { _ in }) }
            }
        }
        volume.write(id.key, cookie: id.cookie, content, condition: condition) {
            finish($0.map { _ in })
        }
    }

    /// Decides, on the volume's commit thread, whether this change may replace the present file.
    private func mayReplace(_ needle: StoredNeedle?, in volume: Volume) -> Bool {
        let found = try? needle.map(NameRecord.init(stored:))?.tag
        // A record that cannot be decoded must not pass for an absent one.
        guard let (expected, new) = tags, needle == nil || found != nil else { return false }
        let isRepeated = progress.withLock { $0.mayHaveEffect }
        // An earlier attempt has stored the record here, or the gateway only confirms it. Either
        // way, the other members still have to get it.
        if found == new, isRepeated || expected == new { return true }
        // After an earlier attempt, absence may mean that the record and its files were deleted.
        guard found == expected, !isRepeated || expected != nil else { return false }
        guard RecordKey.objects.contains(id.key) else { return true }
        // The commit thread checks the seal, so that no change can pass it unseen. An index that
        // cannot be read may hide one.
        let isSealed = (try? volume.isLive(RecordKey.seal)) ?? true
        if isSealed { progress.withLock { $0.hasMetSeal = true } }
        return !isSealed
    }

    /// Remembers what an attempt may have done, and returns the result that replication acts on.
    private func note(_ result: Result<Void, NeedleError>) -> Result<Void, NeedleError> {
        progress.withLock { progress in
            switch result {
            case .failure(.notFound):
                // A delete without an expected record only wants the file to be gone.
                guard tags?.expected != nil else { return .success(()) }
                guard progress.mayHaveEffect else {
                    return .failure(.conditionFailed(id.volume, id.key))
                }
                // The other members must still get the delete.
                progress.isAmbiguous = true
                return .success(())
            case .failure(let error) where error.isRefusal: break
            // A swap that a stalled or closed volume has never looked at can go to another member.
            case .failure where tags != nil && !progress.hasPassedCondition: break
            case .success, .failure: progress.mayHaveEffect = true
            }
            return result
        }
    }

    /// Throws unless the change was acknowledged, and has replaced exactly what it expected.
    func judge(_ outcome: ChangeOutcome<ChangeReceipt>) throws(BucketError) {
        let progress = progress.withLock { $0 }
        guard case .failure(let error) = outcome else {
            guard progress.isAmbiguous else { return }
            throw BucketError(.unknown, "the delete was interrupted by a change of replicas")
        }
        // A gateway deletes its chunks after a refusal, so a record that may prevail must not get one.
        if progress.mayHaveEffect, tags?.expected != tags?.new {
            throw BucketError(.unknown, "the change was interrupted: \(error)")
        }
        switch error {
        case .local(.conditionFailed):
            throw BucketError(progress.hasMetSeal ? .sealed : .conflict, "the name has changed")
        case .local(let error): throw BucketError(error)
        default: throw BucketError(.unavailable, "\(error)")
        }
    }
}
