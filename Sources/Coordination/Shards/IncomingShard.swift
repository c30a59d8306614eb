import Replication
import Erasure
import Model
import Needles
import Platform
import ReplicaControl
import Locks

/// Writes a shard under a temporary name, and installs it once it is whole, checked and synced.
final class IncomingShard: ShardSink {
    /// What has been written so far.
    private struct Progress {
        let file: any DiskFile
        let writer: BulkWriter
        var pages = 0
        /// The running checksum of the pages.
        var checksum: UInt32 = 0
    }

    private let format: ShardFormat
    /// See ``ShardUpload/isFirst``.
    private let isFirst: Bool
    /// The shard's name and place, once it is installed.
    private let copy: ShardCopy
    /// The path to which it is written until then.
    private let temporary: String
    private let store: ShardStore
    /// The owner of the room that is claimed for the shard.
    private let intake: ShardIntake
    /// The progress, or `nil` once the shard is finished or discarded.
    private let progress = Mutex<Progress?>(nil)

    /// Claims room in one of the directories, and creates the temporary file at its full size.
    init(
        _ upload: ShardUpload, among directories: [ShardDirectory], _ store: ShardStore,
        _ intake: ShardIntake
    ) throws(StepError) {
        guard VolumeName.isValid(collection: upload.volume.collection) else {
            let shown = upload.volume.collection.prefix(200).debugDescription
            throw StepError(.refused, "the collection \(shown) cannot be part of a file name")
        }
        format = try ShardFormat(
            checking: upload.encoding, of: upload.volume.id, shards: [upload.number])
        copy = try intake.claim(for: upload, format, among: directories)
        temporary = "\(copy.directory.path)/\(copy.name.temporaryName(attempt: copy.identity))"
        isFirst = upload.isFirst
        self.store = store
        self.intake = intake
        do throws(DiskError) {
            let file = try copy.directory.disk.open(temporary, .create)
            try file.reserve(at: 0, length: format.fileSize)
            intake.noteReserved(copy)
            progress.withLock {
                $0 = Progress(file: file, writer: BulkWriter(file, copy.directory.bulkPolicy))
            }
        } catch {
            discard()
            throw StepError(error)
        }
    }

    deinit { cancel() }

    /// Verifies and writes the next pages; after a write error, the shard is discarded.
    func append(_ bytes: [UInt8]) throws(StepError) {
        guard var next = progress.withLock({ $0 }) else { throw refusal("its transfer has ended") }
        let pages = next.pages..<next.pages + bytes.count / format.stride
        guard !pages.isEmpty, (format.run(from: next.pages)?.count ?? 0) >= pages.count,
            format.check(bytes, as: pages, of: copy.id.number).isIntact
        else { throw refusal("the \(bytes.count) bytes at page \(next.pages) are not its pages") }
        do throws(DiskError) {
            try unsafe next.writer.write(bytes.span.bytes, at: format.offset(ofPage: next.pages))
        } catch {
            cancel()
            throw StepError(error)
        }
        next.pages = pages.upperBound
        next.checksum = format.extend(next.checksum, over: bytes)
        progress.withLock { [next] in $0? = next }
    }

    /// Checks the shard against its complete encoding, writes its header, and installs it.
    func finish(_ encoding: Encoding) throws(StepError) {
        guard let last = progress.withLock({ $0.take() }) else {
            throw refusal("its transfer has ended")
        }
        do {
            guard last.pages == format.pageCount else {
                throw refusal("only \(last.pages) of \(format.pageCount) pages have arrived")
            }
            guard let complete = ShardFormat(encoding, of: format.volume),
                isFirst ? complete.hasPages(like: format) : complete == format,
                let header = ShardHeader(complete, number: copy.id.number),
                header.checksum == last.checksum
            else { throw refusal("its checksum or its sizes are not those of the encoding") }
            try last.writer.flush()
            let bytes = header.bytes
            try unsafe last.file.write(bytes.span.bytes, at: 0)
            try last.file.sync()
            var stored = copy
            stored.header = header
            stored.size = format.fileSize
            stored.checkedAt = store.wallSeconds
            try store.install(stored, from: temporary, isFirst: isFirst)
            intake.release(copy)
        } catch {
            discard()
            throw StepError(error)
        }
    }

    /// Discards the shard, unless it is already finished or discarded.
    func cancel() {
        if progress.withLock({ $0.take() }) != nil { discard() }
    }

    private func discard() {
        // The next start removes a file that cannot be removed now.
        try? copy.directory.disk.remove(temporary)
        intake.release(copy)
    }

    private func refusal(_ reason: String) -> StepError {
        StepError(.failed, "cannot store \(copy.id): \(reason)")
    }
}
