package import Model

/// A reader's place in a ``ChangeLog``; the initial value asks for everything.
package struct ChangeCursor: Sendable, Hashable {
    /// The id of the log.
    package var log: UInt64
    /// The number of the last change that the reader has seen.
    package var sequence: UInt64

    package init(log: UInt64 = 0, sequence: UInt64 = 0) {
        self.log = log
        self.sequence = sequence
    }
}

/// The current state of the volumes that have changed after a cursor.
///
/// If ``cursor`` names another log than the reader asked for, the reader must forget what it knew.
package struct ChangePage<Entry: Sendable>: Sendable {
    /// The cursor with which to ask for the next changes.
    package var cursor = ChangeCursor()
    package var entries: [Entry] = []
    /// The changed volumes that no longer exist.
    package var removed: [VolumeID] = []
    package var hasMore = false

    package init() {}
}

/// Orders volumes by their last change, so that each reader can ask for just the changes that it
/// has not seen.
package struct ChangeLog: Sendable {
    private static let pageLimit = 4096

    private let id: UInt64
    /// The sequence number of each volume's last change.
    private var latest: [VolumeID: UInt64] = [:]
    /// The changes in order, among them some that later ones have superseded.
    private var changes: [(sequence: UInt64, volume: VolumeID)] = []

    /// Creates a log with an id that no earlier log has had.
    package init(id: UInt64) { self.id = max(1, id) }

    /// Records that a volume has changed.
    package mutating func note(_ volume: VolumeID) {
        let sequence = (changes.last?.sequence ?? 0) + 1
        latest[volume] = sequence
        changes.append((sequence, volume))
        guard changes.count > 2 * latest.count else { return }
        changes.removeAll { [latest] in latest[$0.volume] != $0.sequence }
    }

    /// Returns the next volumes that have changed after `cursor`.
    ///
    /// `entry` returns a volume's current state, or `nil` if the volume no longer exists.
    package func page<Entry>(after cursor: ChangeCursor, _ entry: (VolumeID) -> Entry?)
        -> ChangePage<Entry>
    {
        var page = ChangePage<Entry>()
        page.cursor = cursor.log == id ? cursor : ChangeCursor(log: id)
        let low = changes.partitionPoint { $0.sequence > page.cursor.sequence }
        for (sequence, volume) in changes[low...] where latest[volume] == sequence {
            page.hasMore = page.entries.count + page.removed.count == ChangeLog.pageLimit
            if page.hasMore { break }
            page.cursor.sequence = sequence
            if let found = entry(volume) {
                page.entries.append(found)
            } else {
                page.removed.append(volume)
            }
        }
        return page
    }
}
