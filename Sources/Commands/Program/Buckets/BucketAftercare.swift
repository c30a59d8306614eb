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
    /// Returns what follows the sentence about a bucket.
    var remedy: (BucketName) -> String = { _ in "" }

    /// Prints each restored or lost name, and returns a sentence for each bucket that needs attention.
    func run(in buckets: [BucketName]? = nil, droppingUploadsBefore time: UInt64?) throws
        -> [String]
    {
        let session = try BucketSession(masters)
        let names = try buckets ?? session.run { try await BucketLife.all(session.link) }
        // All uploads go before the first check, during which clients may begin new ones.
        var failures: [BucketName: any Error] = [:]
        for name in names {
            guard let time else { break }
            do {
                _ = try session.run(in: name.description) {
                    try await BucketRepair($0, isDryRun: false) { _, _ in }
                        .dropUploads(begunBefore: time)
                }
            } catch {
                failures[name] = error
            }
        }
        return names.compactMap { name in
            let lost = Mutex(0)
            do {
                if let error = failures[name] { throw error }
                try session.run(in: name.description) { bucket in
                    let repair = BucketRepair(bucket, isDryRun: false) { object, outcome in
                        if outcome == .lost { lost.withLock { $0 += 1 } }
                        Terminal.error(
                            "weed: bucket \(name): \(ObjectSelection.quoted(object)) is \(outcome)")
                    }
                    guard try await repair.check(removesLost: false) != nil else { return }
                    await SweepRecord.noteCheck(of: bucket, hasLosses: lost.withLock { $0 > 0 })
                }
            } catch {
                return "bucket \(name) could not be checked: \(error)\(remedy(name))"
            }
            let count = lost.withLock { $0 }
            return count == 0
                ? nil
                : "bucket \(name) lacks the data of \(Quantity.count(count, "object"))\(remedy(name))"
        }
    }
}
