import Model

/// A FIFO queue of volume ids without duplicates.
struct VolumeQueue: Sendable {
    private var order: [VolumeID] = []
    private var head = 0
    private var members = VolumeTable<Bool>()

    var isEmpty: Bool { members.isEmpty }
    var count: Int { members.count }

    func contains(_ id: VolumeID) -> Bool { members[id] != nil }

    mutating func append(_ id: VolumeID) {
        guard members[id] == nil else { return }
        members[id] = true
        order.append(id)
    }

    mutating func popFirst() -> VolumeID? {
        guard head < order.count else { return nil }
        let id = order[head]
        members[id] = nil
        head += 1
        if head * 2 >= order.count {
            order = Array(order[head...])
            head = 0
        }
        return id
    }
}

/// A binary min-heap of scheduled volume checks, ordered by time and id.
struct TimerQueue: Sendable {
    private var heap: [(at: Duration, id: VolumeID)] = []

    var earliest: Duration? { heap.first?.at }

    mutating func add(_ id: VolumeID, at time: Duration) {
        var child = heap.count
        heap.append((time, id))
        while child > 0, heap[child] < heap[(child - 1) / 2] {
            heap.swapAt(child, (child - 1) / 2)
            child = (child - 1) / 2
        }
    }

    /// Removes and returns the earliest timer if it is due.
    mutating func popDue(now: Duration) -> (at: Duration, id: VolumeID)? {
        guard let first = heap.first, first.at <= now else { return nil }
        heap.swapAt(0, heap.count - 1)
        heap.removeLast()
        var parent = 0
        while case var child = 2 * parent + 1, child < heap.count {
            if child + 1 < heap.count, heap[child + 1] < heap[child] { child += 1 }
            guard heap[child] < heap[parent] else { break }
            heap.swapAt(child, parent)
            parent = child
        }
        if heap.isEmpty { heap = [] }
        return first
    }
}
