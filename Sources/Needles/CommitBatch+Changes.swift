internal import Model

extension CommitBatch {
    /// A needle as the batch leaves it.
    struct Staged {
        var entry: IndexEntry
        var cookie: UInt32
    }

    /// What the batch changes, by key; the first, mostly the only one, needs no table.
    struct Changes {
        private var first: (key: NeedleKey, needle: Staged)?
        private var others: [NeedleKey: Staged] = [:]

        init(capacity: Int) {
            if capacity > 1 { others.reserveCapacity(capacity - 1) }
        }

        subscript(key: NeedleKey) -> Staged? {
            if let first, first.key == key { return first.needle }
            return others.isEmpty ? nil : others[key]
        }

        mutating func set(_ key: NeedleKey, _ needle: Staged) {
            if first.map({ $0.key == key }) ?? true {
                first = (key, needle)
            } else {
                others[key] = needle
            }
        }

        func forEach(_ body: (NeedleKey, Staged) -> Void) {
            if let first { body(first.key, first.needle) }
            for (key, needle) in others { body(key, needle) }
        }
    }

    /// Who is told of the end, and what if it is a good one.
    enum Answer {
        case write(Operation.Write, WriteReceipt)
        case delete(Operation.Delete, UInt32)

        func give(_ failure: NeedleError?) {
            switch self {
            case .write(let write, let receipt):
                write.completion(failure.map { .failure($0) } ?? .success(receipt))
            case .delete(let delete, let size):
                delete.completion(failure.map { .failure($0) } ?? .success(size))
            }
        }
    }
}
