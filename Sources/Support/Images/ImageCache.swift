import Bytes
package import Model

/// Identifies a version of a stored file by its metadata, for use in cache keys.
package struct ImageVersion: Hashable, Sendable {
    let file: FileID
    let checksum: UInt32
    let writtenAt: UInt64
    let isChunked: Bool

    /// Creates a version, in which `writtenAt` distinguishes overwrites with the same checksum.
    ///
    /// `isChunked` means that the file is a manifest of separately stored chunks. Overwriting a
    /// chunk does not change the manifest's version, so cached results for a chunked file must
    /// expire.
    package init(file: FileID, checksum: UInt32, writtenAt: UInt64, isChunked: Bool) {
        self.file = file
        self.checksum = checksum
        self.writtenAt = writtenAt
        self.isChunked = isChunked
    }
}

/// A size-limited cache of task outcomes that approximates LRU with two generations.
///
/// When the young generation is full, it replaces the old one. A hit moves the entry to the young
/// generation.
struct ImageCache {
    struct Key: Hashable {
        let version: ImageVersion
        let task: ImageTask
    }

    private struct Entry {
        let outcome: ImageOutcome
        let expiry: ContinuousClock.Instant?

        var bytes: Int {
            guard case .changed(let image) = outcome else { return ImageCache.entryBytes }
            return ImageCache.entryBytes + image.bytes.storageCapacity
        }
    }

    private struct Generation {
        var entries: [Key: Entry] = [:]
        var bytes = 0

        mutating func remove(_ key: Key) -> Entry? {
            let entry = entries.removeValue(forKey: key)
            bytes -= entry?.bytes ?? 0
            return entry
        }
    }

    /// The estimated overhead per entry, for its dictionary slot and any failure message.
    static let entryBytes = 768

    private let capacity: Int
    private var young = Generation()
    private var old = Generation()

    init(capacity: Int) { self.capacity = capacity }

    var bytes: Int { young.bytes + old.bytes }

    mutating func outcome(for key: Key, now: ContinuousClock.Instant) -> ImageOutcome? {
        guard let entry = remove(key), entry.expiry.map({ now < $0 }) ?? true else { return nil }
        add(entry, for: key)
        return entry.outcome
    }

    /// Caches an outcome, unless it would take more than an eighth of the cache.
    ///
    /// The entry expires at `until`, or never if that is `nil`.
    mutating func store(_ outcome: ImageOutcome, for key: Key, until: ContinuousClock.Instant?) {
        _ = remove(key)
        let entry = Entry(outcome: outcome, expiry: until)
        if entry.bytes <= capacity / 8 { add(entry, for: key) }
    }

    private mutating func remove(_ key: Key) -> Entry? { young.remove(key) ?? old.remove(key) }

    private mutating func add(_ entry: Entry, for key: Key) {
        if young.bytes + entry.bytes > capacity / 2 {
            old = young
            young = Generation()
        }
        young.entries[key] = entry
        young.bytes += entry.bytes
    }
}
