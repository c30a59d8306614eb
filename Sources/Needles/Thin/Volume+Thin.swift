import Bytes
package import Model
package import Platform
import Locks

/// Specifies a compaction that changes a replica's base.
package struct RebaseRequest: Sendable {
    /// The new base, or `nil` for a full replica.
    package let target: Encoding?
    /// The target's table from another replica; without it, the base is verified and scanned.
    package var table: ReceivedTable?
    /// Whether files that the current base cannot supply are recorded as lost.
    package var acceptsLoss = false
    /// The Unix second after which deleted files are kept; `nil` keeps none.
    package var undoCutoff: UInt64?
    package var isCancelled: @Sendable () -> Bool = { false }
    /// Whether this is the plain compaction of a thin replica.
    var isCompaction = false

    package init(to target: Encoding?) { self.target = target }

    /// Returns why the replica cannot be rebased, or `nil` if it can.
    package func refusal(for volume: Volume) -> String? {
        guard !isCompaction, target != nil || !acceptsLoss else { return nil }
        if volume.isIncomplete {
            return "volume \(volume.id) has lost a part of its data here: repair it first"
        }
        guard let target else { return nil }
        guard target.isBase, volume.environment.bases != nil else {
            return "volume \(volume.id): encoding \(Encoding.name(of: target.id)) cannot be read"
        }
        return volume.versionRefusal
    }

    func patience(for volume: Volume) -> JobPatience {
        JobPatience { [isCancelled] in volume.committer.isClosed || isCancelled() }
    }

    func checkCancellation(of volume: Volume) throws(NeedleError) {
        if volume.committer.isClosed { throw .closed(volume.id) }
        if isCancelled() { throw .invalid("volume \(volume.id): the rebase was stopped") }
    }
}

/// A rebase that only waits for its switch; the caller commits or discards it.
package final class PreparedRebase: Sendable {
    private let volume: Volume
    /// Both methods take this, so that the space of the unused files is free when they return.
    private let progress: Mutex<CompactionProgress?>

    init(volume: Volume, progress: CompactionProgress) {
        self.volume = volume
        self.progress = Mutex(progress)
    }

    /// Switches to the new data file, and returns the number of files that were given up.
    ///
    /// Blocks.
    @discardableResult
    package func commit() throws(NeedleError) -> UInt64 {
        guard let progress = progress.withLock({ $0.take() }) else {
            throw .invalid("volume \(volume.id) has no compaction to commit")
        }
        _ = try volume.delayingClose { () throws(NeedleError) in
            try volume.compactor.commit(progress, for: volume)
        }
        return progress.copier.lostFiles
    }

    /// Removes the new data file, unless it was committed.
    ///
    /// Blocks.
    package func discard() {
        guard let progress = progress.withLock({ $0.take() }) else { return }
        volume.compactor.discard(progress, for: volume)
    }
}

/// The verified table of a base, as another replica sent it.
package struct ReceivedTable: Sendable {
    let table: BaseTable
    /// The owner of the file, which empties it when it is released.
    private let spool: Spool

    /// Verifies a file that holds the bytes of ``Volume/table(of:)``.
    ///
    /// Blocks.
    package init(_ spool: Spool, for volume: Volume) throws(NeedleError) {
        self.spool = spool
        table = BaseTable(try ThinHeader(reading: spool.file, volume: volume.id), in: spool.file)
        try table.verify()
    }
}

extension Volume {
    /// The encoding that holds the first part of the data file; `nil` for a full replica.
    package var base: Encoding? { state.withLock { $0.generation.data.thin?.base.encoding } }

    /// The size of a thin replica's own file; 0 for a full replica.
    package var localSize: UInt64 {
        state.withLock { $0.generation.data.thin?.localOffset($0.end) ?? 0 }
    }

    /// The threads for reads that may wait for a base, and so for other servers.
    package var baseReaders: WorkerPool { environment.baseReaders ?? environment.maintainers }

    /// Copies the replica onto another base, while reads and changes continue.
    ///
    /// Blocks, and obeys the rate limits of a compaction. A compaction that only waits for its
    /// commit is discarded.
    package func prepareRebase(_ request: RebaseRequest) throws(NeedleError) -> PreparedRebase {
        if let refusal = request.refusal(for: self) { throw .invalid(refusal) }
        try request.checkCancellation(of: self)
        discardCompaction()
        return try delayingClose { () throws(NeedleError) in
            let progress = try compactor.prepare(
                request, keepingDeletesAfter: request.undoCutoff, for: self)
            return PreparedRebase(volume: self, progress: progress)
        }
    }

    /// Returns the header and table of a thin replica, for a replica that takes the same base.
    package func table(of encoding: EncodingID) throws(NeedleError) -> DataSnapshot {
        guard let table = state.withLock({ $0.generation.data.thin?.table }),
            table.header.encoding.id == encoding
        else { throw .invalid("volume \(id) does not use encoding \(Encoding.name(of: encoding))") }
        return DataSnapshot(table.file, length: table.header.pages.upperBound)
    }

    /// Returns a synced snapshot that can become a base; with `acceptsThin`, it may read from shards.
    ///
    /// Blocks.
    package func snapshotForBase(acceptsThin: Bool = false) throws(NeedleError) -> DataSnapshot {
        if let refusal = RebaseRequest(to: nil).refusal(for: self) ?? versionRefusal {
            throw .invalid(refusal)
        }
        return try exclusively { [self] () throws(NeedleError) in
            if committer.isClosed { throw .closed(id) }
            try state.withLock { $0.restrictions }.requireRewritable(id)
            let data = state.withLock { $0.generation.data }
            guard data.thin == nil || acceptsThin else {
                throw .invalid("volume \(id) is already erasure-coded")
            }
            guard data.superBlock.extraLength == 0 else {
                throw .invalid("volume \(id) has an extended superblock: compact it first")
            }
            // The data file must tell empty files from deletes without SeaweedFS's index.
            try prepareForChange()
            try syncIfDirty()
            guard let thin = data.thin else { return snapshot }
            let view = DataFile(
                thin.table.header, local: thin.local, base: thin.base.strict(readsAhead: false))
            return DataSnapshot(view, length: snapshot.length)
        }
    }

    fileprivate var versionRefusal: String? {
        let version = info.version
        guard version != SuperBlock.currentVersion else { return nil }
        return "volume \(id) has format version \(version), and erasure coding needs version 3"
    }
}
