import Log
import Model
import Platform
import Locks

extension Volume {
    /// Builds a new index file from the data file, and switches to it.
    ///
    /// Blocks while the whole volume is read. Requests that do not need the index continue.
    func repairIndex(_ reason: String) throws(NeedleError) {
        let before = state.withLock { $0.generation }
        let result = maintenance.withLock { _ in
            Result { () throws(NeedleError) in try repairLocked(before, reason) }
        }
        try result.get()
    }

    private func repairLocked(_ damaged: Generation, _ reason: String) throws(NeedleError) {
        let (current, end, isClosed) = state.withLock { ($0.generation, $0.end, $0.isClosed) }
        if isClosed || successor != nil { throw .closed(id) }
        // Another thread may have replaced the index while this one waited for the lock.
        guard current === damaged else { return }
        // A rebuild cannot help if the index is unreadable because its disk has failed.
        if let health = monitor?.health {
            health.suspect()
            guard !health.hasFailed, ReadProbe.isReadable(current.data.localFile) else {
                throw .io("volume \(id): \(reason), and its data file cannot be read")
            }
        }
        environment.logger.error(
            "volume \(id): \(reason); rebuilding the index from the data file")
        try current.data.thin?.repairTable(paths: paths, on: environment.disk)
        let number = takeGenerationNumber()
        let index = try NeedleIndex(volume: id, path: paths.index(number))
        var recovery = Recovery(
            paths: paths, disk: environment.disk, logger: environment.logger)
        var builder = IndexBuilder(index: index, data: current.data, kind: kind, from: nil)
        var walk = try recovery.walkWholeFile(to: end, into: &builder)
        let tail = end - min(walk.end, end)
        _ = try recovery.salvage(current.index, &walk, into: &builder)
        // Gaps in the data file still count as lost, because the entries salvaged from the damaged
        // index may not cover every record that the gaps held.
        let lost = max(walk.gapBytes() + tail, lostBytes)
        builder.counts.damagedBytes = lost
        let isIncomplete = self.isIncomplete || walk.gapBytes() + tail > 0
        builder.counts.wasRebuiltOverGap = isIncomplete
        let gapEnd = max(walk.gaps.last?.upperBound ?? 0, state.withLock { $0.counts.doubtfulEnd })
        builder.counts.gapEnd = gapEnd
        builder.counts.ages.succeed(state.withLock { $0.counts.ages }, size: 0)
        var checkpoint = try builder.checkpoint(at: end)
        checkpoint.isDamaged = state.withLock { $0.isDamaged }
        let stillDamaged = try walk.stillDamaged(builder)
        // The index must never be durable before the data.
        if environment.sync != .always { try sync(current.data) }
        try builder.flush(checkpoint, damaged: stillDamaged)
        let generation = Generation(number: number, data: current.data, index: index)
        let watermark = checkpoint.watermark
        let isCurrent = state.withLock { state in
            // A compaction may have installed an intact index meanwhile.
            guard state.generation === current else { return false }
            state.generation = generation
            state.watermark = watermark
            state.counts.damagedBytes = lost
            state.counts.wasRebuiltOverGap = isIncomplete
            state.counts.gapEnd = gapEnd
            state.resetTally()
            state.savedDamage = stillDamaged.saved
            state.damage.add(contentsOf: stillDamaged) { [recent = state.recent] key, _ in
                recent[key] == nil
            }
            return true
        }
        guard isCurrent else { return paths.removeIndex(number) }
        paths.removeIndex(current.number)
        environment.onChange()
        for damage in walk.damages { environment.logger.error("\(damage)") }
        environment.logger.notice(
            "volume \(id): index rebuilt, \(builder.counts.files) needles, \(end) bytes read")
    }
}
