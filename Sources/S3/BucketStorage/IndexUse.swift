import Model

/// Decides which ordered indexes to close, since an open one takes 3 MB and four descriptors.
///
/// An index that is due leaves the list even if it is in use. Its user adds it again at the end.
struct IndexUse {
    /// The number of indexes that stay open, beside those that are in use.
    static let openLimit = 16
    /// The time without a listing or an update after which an index is closed.
    static let idleTime = Duration.seconds(5)
    /// The number of idle indexes after whose closing the heap is trimmed, which delays other threads.
    private static let closingsPerTrim = 8

    /// The open indexes with their last use, the oldest first.
    private var recent: [(id: VolumeID, time: Duration)] = []
    /// The number of listings that are reading each index.
    private var readers: [VolumeID: Int] = [:]
    private var closings = 0

    /// When the next index becomes idle.
    var nextIdle: Duration? { recent.first.map { $0.time + Self.idleTime } }

    mutating func note(_ id: VolumeID, at now: Duration) {
        recent.removeAll { $0.id == id }
        recent.append((id, now))
    }

    mutating func beginReading(_ id: VolumeID) { readers[id, default: 0] += 1 }

    mutating func endReading(_ id: VolumeID) {
        readers[id] = readers[id].flatMap { $0 > 1 ? $0 - 1 : nil }
    }

    /// Returns whether an index that was due has no reader, and has had none since.
    func mayClose(_ id: VolumeID) -> Bool { readers[id] == nil && !recent.contains { $0.id == id } }

    mutating func takeIdle(at now: Duration) -> [VolumeID] {
        take(recent.prefix { $0.time + Self.idleTime <= now }.count)
    }

    /// Counts the closing of an idle index, and returns whether the heap should now be trimmed.
    mutating func countClosing() -> Bool {
        closings += 1
        return closings.isMultiple(of: Self.closingsPerTrim)
    }

    /// Returns the indexes that have to make room for one more.
    mutating func takeSurplus() -> [VolumeID] { take(max(0, recent.count + 1 - Self.openLimit)) }

    private mutating func take(_ count: Int) -> [VolumeID] {
        defer { recent.removeFirst(count) }
        return recent.prefix(count).map(\.id)
    }
}
