import Log
import Model
import Platform
import Locks

extension Volume {
    /// Writes an `.idx` and a `.vif` for SeaweedFS, and returns whether an `.idx` now exists.
    ///
    /// Call this after ``finish()``. Blocks, and gives up at `deadline`. The `.idx` cannot go
    /// stale, because it is durably removed before the volume's next change.
    func writeLegacyIndex(until deadline: ContinuousClock.Instant) throws(NeedleError) -> Bool {
        let (isFaulty, isThere, generation) = state.withLock { state in
            // SeaweedFS index files found at startup are current until the first change removes
            // them.
            let files = state.preparation?.staleFiles ?? []
            return (state.restrictions.isFaulted, !files.isEmpty, state.generation)
        }
        // SeaweedFS cannot open a thin replica, so no `.idx` is missing.
        guard generation.data.thin == nil else { return true }
        guard !isFaulty, ContinuousClock.now < deadline else { return isThere }
        let width = offsetWidth
        try VolumeInfoFile.correct(paths, on: environment.disk, width: width)
        guard !isThere, width != nil else { return isThere }
        // Record in the checkpoint that any `.idx` is derived from the LMDB index.
        if try generation.index.checkpoint()?.isComplete != true { try checkpoint() }
        var rows = try LegacyIndexRows(self)
        let path = paths.incomingIndex
        let file = try disk { () throws(DiskError) in
            try environment.disk.open(path, .createOrTruncate)
        }
        var length: UInt64 = 0
        do throws(NeedleError) {
            while let piece = try rows.piece() {
                guard ContinuousClock.now < deadline else {
                    try disk { () throws(DiskError) in try environment.disk.remove(path) }
                    return false
                }
                let place = length
                try disk { () throws(DiskError) in
                    try unsafe file.write(piece.span.bytes, at: place)
                }
                length += UInt64(piece.count)
            }
            try disk { () throws(DiskError) in
                try FileOwner.copy(from: paths.data, to: path)
                try file.sync()
                try environment.disk.rename(path, to: paths.legacyIndex)
            }
        } catch {
            try? environment.disk.remove(path)
            throw error
        }
        return true
    }
}

extension Volume {
    /// Returns whether the volume has an empty file that is stored as a record of size 0.
    ///
    /// Without an `.idx`, SeaweedFS mistakes a record of size 0 for a delete. Blocks, and returns
    /// `true` if `deadline` passes first.
    fileprivate func hasEmptyFiles(
        until deadline: ContinuousClock.Instant
    ) throws(NeedleError) -> Bool {
        let (generation, recent) = state.withLock { state in
            (state.generation, state.unindexed)
        }
        func isEmptyFile(_ entry: IndexEntry?) -> Bool {
            entry?.size == 0 && entry?.isDeleted == false
        }
        var pages = try IndexPages(generation.index)
        while let page = try pages.next() {
            guard ContinuousClock.now < deadline else { return true }
            guard !page.contains(where: { recent[$0.0] == nil && isEmptyFile($0.1) }) else {
                return true
            }
        }
        return recent.entries.contains { isEmptyFile($0.entry) }
    }
}

extension VolumeStore {
    /// Writes an `.idx` for each volume, fewest files first, within the configured time limit.
    ///
    /// Blocks.
    ///
    /// - Returns: With `findsLosses`, the volumes that may need an `.idx` and have none. They are
    ///   also logged.
    func writeLegacyIndexes(of volumes: [Volume], findsLosses: Bool) -> [VolumeID] {
        let deadline = ContinuousClock.now + .seconds(configuration.legacyIndexSeconds)
        let ordered = volumes.map { (volume: $0, files: $0.info.fileCount) }
            .sorted { $0.files < $1.files }
        let jobs = ordered.map { volume, _ in
            let done = Completion<Bool>()
            volume.environment.committers.submit { [logger] in
                do throws(NeedleError) {
                    var isEnough = try volume.writeLegacyIndex(until: deadline) || !findsLosses
                    if !isEnough { isEnough = try !volume.hasEmptyFiles(until: deadline) }
                    done.complete(isEnough)
                } catch {
                    logger.warning("volume \(volume.id): cannot write .idx: \(error)")
                    done.complete(false)
                }
            }
            return (volume.id, done)
        }
        let missing = jobs.filter { !$0.1.wait() }.map(\.0).sorted()
        guard !missing.isEmpty else { return [] }
        // The command cannot find a width that this server has learned from a peer or a removed `.idx`.
        let build =
            offsetWidth.map { " -offsetBytes=\($0.rawValue)" }
            ?? " -offsetBytes=4, or 5 if the version of that server begins with 8000GB"
        logger.notice(
            """
            volumes \(missing.listed()) have no .idx: SeaweedFS rebuilds it from the data, but \
            treats empty files stored by release 0.1 as deleted; before starting SeaweedFS here, \
            run: \(legacyIndexCommand)\(build)
            """)
        return missing
    }

    /// The shell command that writes an `.idx` for each volume.
    private var legacyIndexCommand: String {
        let directories = configuration.directories.map(\.path).joined(separator: ",")
        let indexes = configuration.directories.compactMap(\.indexPath).first
        return "weed index export -dir=\(directories.shellWord)"
            + (indexes.map { " -dir.idx=\($0.shellWord)" } ?? "")
    }
}
