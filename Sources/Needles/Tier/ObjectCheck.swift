import Bytes
import Log
package import Model
import Locks

/// Finds out whether a tiered replica can read its objects.
package struct ObjectCheck: Sendable {
    private let volume: Volume
    private let data: DataFile
    private let base: BaseReader
    private let watch: ObjectWatch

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
    package var fault: ObjectFault? { watch.fault }

    /// Reports any new fault to the next heartbeat, and returns whether the caller must ``run()``
    /// the check.
    ///
    /// Call it once a second; it never blocks. One volume of a server is the probe, which is
    /// checked more often, so that a revoked key is noticed without reads. Every volume is checked
    /// when `bucket` changes.
    package func tick(now: Duration, bucket: String? = nil, isProbe: Bool = false) -> Bool {
        announce()
        return watch.beginCheck(now: now, bucket: bucket, isProbe: isProbe)
    }

    /// Lists the objects and repeats the reads that have failed; blocks.
    package func run() {
        defer {
            watch.endCheck()
            announce()
        }
        guard (try? base.verify { false }) != nil else { return }
        // A store may list an object that it cannot deliver, so the failed read is repeated.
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
