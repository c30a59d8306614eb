import Glibc
import Model
import Needles
import Platform
import ReplicaControl
import Synchronization

/// One attempt to get all parts of an encoding into the bucket.
final class TierUpload: Sendable {
    private let plan: UploadPlan
    private let snapshot: DataSnapshot
    private let folder: TierFolder
    private let origin: any TierStore
    private let progress: ShardProgress
    /// Whether one part has failed, so that the others need not wait for the store any longer.
    private let isOver = Atomic(false)

    init(
        _ plan: UploadPlan, of snapshot: DataSnapshot, into folder: TierFolder,
        of store: any TierStore, _ progress: ShardProgress
    ) {
        self.plan = plan
        self.snapshot = snapshot
        self.folder = folder
        origin = store
        self.progress = progress
    }

    func run(lanes: Int) throws {
        let store = origin.waiting(
            JobPatience { [self] in isOver.load(ordering: .relaxed) || progress.isCancelled })
        var calls = [BackgroundCall<Result<Void, any Error>>]()
        defer {
            isOver.store(true, ordering: .relaxed)
            for call in calls { _ = try? call.wait() }
        }
        let count = plan.encoding.partCount
        let listed = try store.parts(of: plan.encoding, in: folder)
        let missing = (0..<count).filter { !listed.contains($0) }
        if let part = listed.min() { try probe(part, in: store, isNew: false) }
        var done: UInt64 = 0
        // The missing parts come first, so that attempts at a full bucket download nothing.
        for part in missing + listed.sorted() {
            // The first part is sent alone to test the bucket. So is the last, whose presence then
            // shows that the folder is complete.
            let isAlone = lanes == 1 || part == missing.first || part == missing.last
            while calls.count >= (isAlone ? 1 : lanes) { try calls.removeFirst().wait().get() }
            let bytes = try plan.bytes(of: part, in: snapshot)
            @Sendable func send() throws {
                let key = folder.key(ofPart: part)
                if listed.contains(part), try store.has(key, bytes) { return }
                try put(key, bytes, in: store)
            }
            if isAlone {
                try send()
            } else {
                calls.append(BackgroundCall(name: "upload") { Result(catching: send) })
            }
            if part == missing.first { try probe(part, in: store, isNew: true) }
            done += UInt64(bytes.count)
            try progress.advance(to: done)
        }
        while !calls.isEmpty { try calls.removeFirst().wait().get() }
    }

    private func put(_ key: String, _ bytes: [UInt8], in store: any TierStore) throws {
        do {
            try store.put(key, bytes).requireNoExpiry()
        } catch let error as TierError where error.kind == .refused {
            // An attempt whose answer was lost may have stored the part, and some stores let only a key
            // that may delete replace an object.
            guard (try? store.has(key, bytes)) == true else { throw error }
        }
    }

    /// Reads from one part, to notice an archive class or a write-only key before the rest is uploaded.
    private func probe(_ part: UInt64, in store: any TierStore, isNew: Bool) throws {
        do {
            try store.read(folder.key(ofPart: part), 0..<8).facts.requireNoExpiry()
        } catch let error as TierError {
            guard !isNew else {
                throw StepError(.failed, "the first uploaded object cannot be read: \(error)")
            }
            guard error.kind != .missing else { return }
            throw StepError(
                .failed,
                "an object of the last attempt cannot be read: \(error); after `weed tier prune` the upload begins anew"
            )
        }
    }
}

extension TierStore {
    /// Downloads an object, and returns whether it has exactly these bytes.
    fileprivate func has(_ key: String, _ bytes: [UInt8]) throws(TierError) -> Bool {
        do {
            let (found, facts) = try read(key, 0..<bytes.count)
            let isEqual = unsafe memcmp(found, bytes, bytes.count) == 0
            // Not every store says how long the whole object is.
            return isEqual && (facts.size.map { $0 == bytes.count } ?? true)
        } catch {
            guard error.kind == .missing else { throw error }
            return false
        }
    }
}

extension TierFacts {
    fileprivate func requireNoExpiry() throws(StepError) {
        if let expiry { throw StepError(.failed, expiry) }
    }
}
