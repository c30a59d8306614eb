import Backup
import Buckets
import ClusterClient
import CommandSupport
import Locks
import Model
import ReplicaControl

/// Checks buckets whose names and data may no longer fit together, and deletes no name.
struct BucketAftercare {
    let masters: MasterList
    /// Returns what follows the sentence about a bucket.
    var remedy: (BucketName) -> String = { _ in "" }
    /// Whether an operator has given up files, so that the losses are expected and only counted.
    private var expectsLosses = false

    init(masters: MasterList) { self.masters = masters }

    /// Tells the operator and `weed status` which of these buckets have lost objects with a volume.
    static func reportLosses(of buckets: [BucketName], at masters: MasterList) {
        func check(_ bucket: BucketName) -> String {
            PrintedCommand.weed(
                "bucket check \(bucket)", master: masters.isGiven ? masters.argument : nil)
        }
        var aftercare = BucketAftercare(masters: masters)
        aftercare.expectsLosses = true
        aftercare.remedy = { ". \(check($0)) lists the names without data" }
        let problems: [String]
        do {
            let session = try BucketSession(masters)
            let existing = try session.run { try await BucketLife.all(session.link) }
            problems = try aftercare.run(
                in: buckets.filter(existing.contains), droppingUploadsBefore: nil)
        } catch {
            problems = buckets.map { "bucket \($0) was not checked: \(error); run \(check($0))" }
        }
        for text in problems { Terminal.error(Terminal.line("weed: \(text)")) }
    }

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
                if expectsLosses { Terminal.error("weed: checking bucket \(name)") }
                try session.run(in: name.description) { [expectsLosses] bucket in
                    // The finding comes first, so that it stands if the check fails or is interrupted.
                    if expectsLosses { await SweepRecord.noteCheck(of: bucket, hasLosses: true) }
                    let repair = BucketRepair(bucket, isDryRun: false) { object, outcome in
                        if outcome.isLost { lost.withLock { $0 += 1 } }
                        if outcome.isLost, expectsLosses { return }
                        Terminal.error(
                            "weed: bucket \(name): \(ObjectSelection.quoted(object)) is \(outcome)")
                    }
                    _ = try await repair.checkAndReport(removesLost: false)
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
