import Backup
import Buckets
import ClusterClient
import CommandSupport
import Locks
import Model
import ReplicaControl

/// Checks the buckets after names and data have come from another site, and deletes no name.
struct BucketAftercare {
    let masters: MasterList

    /// Prints each restored or lost name, and returns a sentence for each bucket that needs attention.
    func run(in buckets: [BucketName]? = nil, droppingUploadsBefore time: UInt64?) throws
        -> [String]
    {
        let session = try BucketSession(masters)
        return try (buckets ?? session.run { try await BucketLife.all(session.link) }).compactMap {
            name in
            let lost = Mutex(0)
            do {
                try session.run(in: name.description) { bucket in
                    let repair = BucketRepair(bucket, isDryRun: false) { object, outcome in
                        if outcome == .lost { lost.withLock { $0 += 1 } }
                        Terminal.error(
                            "weed: bucket \(name): \(ObjectSelection.quoted(object)) is \(outcome)")
                    }
                    if let time { try await repair.dropUploads(begunBefore: time) }
                    guard try await repair.check(removesLost: false) != nil else { return }
                    await SweepRecord.noteCheck(of: bucket, hasLosses: lost.withLock { $0 > 0 })
                }
            } catch {
                return "bucket \(name) could not be checked: \(error)"
            }
            let count = lost.withLock { $0 }
            return count == 0
                ? nil : "bucket \(name) lacks the data of \(Quantity.count(count, "object"))"
        }
    }
}
