import Model

/// The state of a needle after a ``CommitBatch``.
struct StagedNeedle {
    var entry: IndexEntry
    var cookie: UInt32
}

/// The staged needles, in the order of their first change.
///
/// Keeping that order spares the ``RecentMap`` its hash table if the keys ascend.
struct StagedChanges {
    /// The number of keys up to which a linear search is faster than hashing.
    private static let linearSearchLimit = 32

    private var needles: [(key: NeedleKey, needle: StagedNeedle)] = []
    /// The places in `needles`; empty as long as those are few, or sorted.
    private var places: [NeedleKey: Int] = [:]

    subscript(key: NeedleKey) -> StagedNeedle? { place(of: key).map { needles[$0].needle } }

    @inline(__always)
    private func place(of key: NeedleKey) -> Int? {
        needles.count <= StagedChanges.linearSearchLimit
            ? needles.firstIndex { $0.key == key } : placeAmongMany(of: key)
    }

    private func placeAmongMany(of key: NeedleKey) -> Int? {
        guard places.isEmpty else { return places[key] }
        guard key <= needles[needles.count - 1].key else { return nil }
        let place = needles.partitionPoint { $0.key >= key }
        return needles[place].key == key ? place : nil
    }

    mutating func set(_ key: NeedleKey, _ needle: StagedNeedle) {
        if let place = place(of: key) {
            needles[place].needle = needle
        } else {
            needles.append((key, needle))
            if needles.count > StagedChanges.linearSearchLimit { indexLast() }
        }
    }

    private mutating func indexLast() {
        let last = needles.count - 1
        let unchecked = (last == StagedChanges.linearSearchLimit ? 1 : last)...last
        if places.isEmpty, unchecked.allSatisfy({ needles[$0 - 1].key < needles[$0].key }) {
            return
        }
        for place in places.count...last { places[needles[place].key] = place }
    }

    /// Removes all needles, and keeps the memory of a few.
    mutating func removeAll() {
        guard needles.count <= StagedChanges.linearSearchLimit else {
            return self = StagedChanges()
        }
        needles.removeAll(keepingCapacity: true)
    }

    func forEach(_ body: (NeedleKey, StagedNeedle) -> Void) {
        for (key, needle) in needles { body(key, needle) }
    }
}

/// A staged operation, and the result that it receives if the batch succeeds.
enum PendingOperation {
    case write(Operation.Write, WriteReceipt)
    /// A delete, and the size of the deleted record.
    case delete(Operation.Delete, UInt32)
    /// A delete that has found no file, and whose answer waits for its tombstone all the same.
    case refusedDelete(Operation.Delete, NeedleError)
    case copy(@Sendable (Result<Void, NeedleError>) -> Void)

    func complete(_ failure: NeedleError?) {
        switch self {
        case .write(let write, let receipt):
            write.completion(failure.map { .failure($0) } ?? .success(receipt))
        case .delete(let delete, let size):
            delete.completion(failure.map { .failure($0) } ?? .success(size))
        case .refusedDelete(let delete, let error):
            delete.completion(.failure(failure ?? error))
        case .copy(let completion): completion(failure.map { .failure($0) } ?? .success(()))
        }
    }
}
