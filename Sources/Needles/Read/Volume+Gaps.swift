package import Model
internal import Synchronization

extension Volume {
    /// Returns whether a key's newest record may have been lost in a gap, a damaged range of the
    /// data file.
    ///
    /// The result is `true` only while the volume ``isIncomplete``, and then for every key that is
    /// unknown or was last written before the gap. A server must refuse to read those keys, because
    /// it could return a stale version, a deleted file or a wrong "not found". Callable from any
    /// thread.
    package func mayBeOutdated(_ key: NeedleKey) -> Bool {
        let end = state.withLock { $0.counts.doubtfulEnd }
        guard end > 0 else { return false }
        return (try? locate(key)).map { $0.1.offset < end } ?? true
    }

    /// Like ``mayBeOutdated(_:)``, but returns `nil` instead of waiting for the disk.
    package func mayBeOutdatedCached(_ key: NeedleKey) -> Bool? {
        guard state.withLock({ $0.counts.doubtfulEnd > 0 }) else { return false }
        return isInMemory(key) ? mayBeOutdated(key) : nil
    }

    /// The error message for a key for which ``mayBeOutdated(_:)`` is true.
    package var gapRefusal: String {
        "volume \(id) lost part of its data, which may have held a change of this file: restore the "
            + "volume, or accept the loss with weed volume mark -writable \(id)"
    }
}
