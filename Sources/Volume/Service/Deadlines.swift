import Model
import Needles

/// The times, in Unix seconds, at which volumes need attention even if they do not change.
struct Deadlines {
    private struct Entry: Comparable {
        let time: UInt64
        let id: VolumeID

        static func < (one: Entry, other: Entry) -> Bool {
            (one.time, one.id) < (other.time, other.id)
        }
    }

    private var times: [VolumeID: UInt64] = [:]
    private var order = SortedList<Entry>()

    /// Replaces or removes the deadline of a volume.
    mutating func set(_ id: VolumeID, to time: UInt64?) {
        let old = exchange(&times[id], with: time)
        guard old != time else { return }
        if let old { order.remove(Entry(time: old, id: id)) }
        if let time { order.insert(Entry(time: time, id: id)) }
    }

    /// Returns the volumes whose deadline is `now` or earlier.
    func due(at now: UInt64) -> [VolumeID] {
        order.elements.prefix { $0.time <= now }.map(\.id)
    }
}
