import Bytes
import Log
package import Model
import Locks

/// Finds out whether a tiered replica can read its objects.
package struct TierCheck: Sendable {
    private let volume: Volume
    private let data: DataFile
    private let base: BaseReader
    private let watch: TierWatch

    /// Returns `nil` unless the replica is tiered.
    package init?(of volume: Volume) {
        let data = volume.state.withLock { $0.generation.data }
        guard let base = data.thin?.base, let watch = base.watch else { return nil }
        self.volume = volume
        self.data = data
        self.base = base
        self.watch = watch
    }

    /// The fault that is known so far, if any; never blocks.
    package var fault: TierFault? { watch.fault }

    /// What endangers the objects although they can be read; never blocks.
    package var warning: String? { base.warning }

    /// Reports any new fault to the next heartbeat, and returns whether the caller must ``run(_:)``
    /// the check.
    ///
    /// Call it once a second; it never blocks.
    package func tick(_ tick: CheckSchedule.Tick) -> Bool {
        announce()
        let usual = CheckSchedule.interval(
            objects: base.encoding.partCount, replicas: volume.replication.copies)
        return watch.beginCheck(tick, hasWarning: warning != nil, usual: usual)
    }

    /// Checks the objects, for a job if it has `patience`, and repeats the reads that have failed; blocks.
    package func run(_ patience: JobPatience? = nil) {
        let base = patience.map(base.waiting) ?? base
        defer {
            watch.endCheck()
            announce()
        }
        guard (try? base.verify { patience?.isCancelled() == true }) != nil else { return }
        // The check may have read another object than the one that has failed.
        if let offset = watch.failedOffset, (try? base.download(offset..<offset + 1)) == nil {
            return
        }
        for key in watch.changedKeys {
            if let (_, entry) = try? volume.locate(key), !entry.isDeleted, data.isInObjects(entry),
                (try? data.verify(key, entry)) == nil
            {
                return
            }
            watch.note(key, isIntact: true)
        }
    }

    /// Logs a change of the fault, and triggers a heartbeat that reports it.
    private func announce() {
        guard let (old, new) = watch.takeNews() else { return }
        if let new, new.code != old?.code {
            volume.environment.logger.warning(
                "volume \(volume.id) cannot read all of its tiered data: \(new.description)")
        } else if new == nil, old != .unchecked {
            volume.environment.logger.info("volume \(volume.id) can read its tiered data again")
        }
        volume.changeSignal.raise()
        volume.environment.onChange()
    }
}
