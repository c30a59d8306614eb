import Model

extension CommitBatch {
    /// The state of a needle after the batch.
    struct Staged {
        var entry: IndexEntry
        var cookie: UInt32
    }

    /// The staged needles, by key.
    struct Changes {
        /// The number of keys kept in an array before the rest go to a dictionary.
        ///
        /// Most batches have fewer keys, and a linear search of so few is faster than hashing.
        private static let linearSearchLimit = 32

        private var first: [(key: NeedleKey, needle: Staged)] = []
        private var others: [NeedleKey: Staged] = [:]

        subscript(key: NeedleKey) -> Staged? {
            first.first { $0.key == key }?.needle ?? others[key]
        }

        mutating func set(_ key: NeedleKey, _ needle: Staged) {
            if let place = first.firstIndex(where: { $0.key == key }) {
                first[place].needle = needle
            } else if first.count < Changes.linearSearchLimit {
                first.append((key, needle))
            } else {
                others[key] = needle
            }
        }

        /// Removes all needles, and keeps the array's memory.
        mutating func removeAll() {
            first.removeAll(keepingCapacity: true)
            if !others.isEmpty { others = [:] }
        }

        func forEach(_ body: (NeedleKey, Staged) -> Void) {
            for (key, needle) in first { body(key, needle) }
            guard !others.isEmpty else { return }
            for (key, needle) in others { body(key, needle) }
        }
    }

    /// A staged operation, and the result that it receives if the batch succeeds.
    enum PendingOperation {
        case write(Operation.Write, WriteReceipt)
        /// A delete, and the size of the deleted record.
        case delete(Operation.Delete, UInt32)
        case copy(@Sendable (Result<Void, NeedleError>) -> Void)

        func complete(_ failure: NeedleError?) {
            switch self {
            case .write(let write, let receipt):
                write.completion(failure.map { .failure($0) } ?? .success(receipt))
            case .delete(let delete, let size):
                delete.completion(failure.map { .failure($0) } ?? .success(size))
            case .copy(let completion): completion(failure.map { .failure($0) } ?? .success(()))
            }
        }
    }
}
