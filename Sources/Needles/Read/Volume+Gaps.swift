package import Model
import Locks

extension Volume {
    /// Returns whether a key's newest record may have been lost in a gap, a damaged range of the
    /// data file.
    ///
    /// The result is `true` only while the volume ``isIncomplete``, and then for every key that is
    /// unknown or was last written before the gap. Reads of those keys throw, because they could
    /// return a stale version, a deleted file or a wrong "not found". Callable from any thread.
    package func mayBeOutdated(_ key: NeedleKey) -> Bool {
        hasDoubtfulKeys && (try? locate(key, onlyCurrent: true)) == nil
    }

    /// Whether a gap may hide the newest record of some keys, so that no list of keys is reliable.
    var hasDoubtfulKeys: Bool { state.withLock { $0.counts.doubtfulEnd > 0 } }
}
