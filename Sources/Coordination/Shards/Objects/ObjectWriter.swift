import Model
import Needles
import Platform
import ReplicaControl
import Locks

/// Uploads a replica's data file to the object store, cut into parts that are ordinary objects.
package final class ObjectWriter: Sendable {
    private let partBytes: UInt32
    /// The number of parts that are in memory and under way at a time.
    private let lanes: Int
    /// The encodings whose upload this process has begun.
    ///
    /// They need not be stored: a request from before a restart names an old open id, and is
    /// refused for that.
    private let begun = Mutex<Set<EncodingID>>([])

    package init(partBytes: UInt32 = 16 << 20, lanes: Int = 4) {
        self.partBytes = partBytes
        self.lanes = lanes
    }

    /// Uploads the replica as it is now, and returns the complete encoding.
    func upload(
        _ volume: Volume, as pending: Encoding, to store: any ObjectStore, _ progress: ShardProgress
    ) throws -> Encoding {
        let folder = ObjectFolder(volume: volume.id, encoding: pending.id)
        // A duplicate request could find a longer data file, and must not replace any part.
        guard begun.withLock({ $0.insert(pending.id).inserted }) else {
            throw StepError(.stale, "\(folder.prefix) was written by an earlier request")
        }
        // A listing fails quickly on wrong settings, whereas an upload is retried for minutes.
        try store.list(prefix: folder.prefix) { _ in }

        let snapshot = try volume.snapshotForBase(acceptsThin: true)
        var encoding = pending
        encoding.baseSize = (snapshot.length + 7) / 8 * 8
        encoding.pageSize = partBytes
        guard encoding.partCount <= ObjectFolder.partLimit else {
            throw StepError(
                .refused, "volume \(volume.id) is too large for \(ObjectFolder.partLimit) objects")
        }
        encoding.checksums = [try send(snapshot, as: encoding, into: folder, of: store, progress)]
        return encoding
    }

    /// Uploads all parts, and returns the checksum of their bytes.
    private func send(
        _ snapshot: DataSnapshot, as encoding: Encoding, into folder: ObjectFolder,
        of store: any ObjectStore, _ progress: ShardProgress
    ) throws -> UInt32 {
        var checksum = UInt32(0)
        var calls = [BackgroundCall<Result<Void, any Error>>]()
        let isOver = Atomic(false)
        defer {
            isOver.store(true, ordering: .relaxed)
            for call in calls { _ = try? call.wait() }
        }
        for part in 0..<encoding.partCount {
            // The first part is sent alone to test the bucket. So is the last, whose presence then
            // shows that the folder is complete.
            let isAlone = lanes == 1 || part == 0 || part == encoding.partCount - 1
            while calls.count >= (isAlone ? 1 : lanes) { try calls.removeFirst().wait().get() }
            let key = folder.key(ofPart: part)
            let range = encoding.range(ofPart: part)
            let bytes = try unsafe [UInt8](unsafeUninitializedCapacity: range.count) {
                buffer, count in
                try unsafe snapshot.read(
                    into: .init(start: buffer.baseAddress, count: range.count), at: range.lowerBound
                )
                count = range.count
            }
            checksum = unsafe CRC32C.checksum(bytes.span.bytes, continuing: checksum)
            @Sendable func put() throws {
                try store.put(key, bytes) {
                    isOver.load(ordering: .relaxed) || progress.isCancelled
                }
            }
            if isAlone {
                try put()
            } else {
                calls.append(BackgroundCall(name: "upload") { Result(catching: put) })
            }
            if part == 0 { try probe(key, in: store) }
            try progress.advance(to: range.upperBound)
        }
        return checksum
    }

    /// Reads from the first part, to notice an archive class or a write-only key before the rest is
    /// uploaded.
    private func probe(_ key: String, in store: any ObjectStore) throws(StepError) {
        var bytes = [UInt8](repeating: 0, count: 8)
        do {
            try unsafe bytes.withUnsafeMutableBytes { try unsafe store.read(key, at: 0, into: $0) }
        } catch {
            throw StepError(.failed, "the first uploaded object cannot be read: \(error)")
        }
    }
}
