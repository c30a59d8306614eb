package import Model
internal import Synchronization

extension Volume {
    /// Whether a gap over which the index was rebuilt may have held the newest record of a key.
    ///
    /// That is so for an unknown key, and for one last written before the gap. What a read finds could then be an old
    /// version, a deleted file or a false miss, so a server must not answer with it. It ends with ``isIncomplete``.
    /// Any thread.
    package func mayBeOutdated(_ key: NeedleKey) -> Bool {
        let end = state.withLock { $0.counts.doubtfulEnd }
        guard end > 0 else { return false }
        return (try? locate(key)).map { $0.1.offset < end } ?? true
    }

    /// Like ``mayBeOutdated(_:)``; `nil` in place of waiting for the disk.
    package func mayBeOutdatedCached(_ key: NeedleKey) -> Bool? {
        guard state.withLock({ $0.counts.doubtfulEnd > 0 }) else { return false }
        return isInMemory(key) ? mayBeOutdated(key) : nil
    }

    /// Why a file that ``mayBeOutdated(_:)`` is not served.
    package var gapRefusal: String {
        "volume \(id) lost part of its data, which may have held a change of this file: restore the "
            + "volume, or accept the loss with weed volume mark -writable \(id)"
    }
}
