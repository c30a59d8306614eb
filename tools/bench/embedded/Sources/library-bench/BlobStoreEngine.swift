import Needles

/// A store with the default settings; the second tuning maps the file, as SQLite's does.
struct BlobStoreEngine: Engine {
    static let name = "BlobStore"
    static let tunings = 2

    private let store: BlobStore
    private let keys: Keys

    init(directory: String, valueSize: Int, keys: Keys, tuning: Int) async throws {
        var options = BlobStore.Options()
        options.mapsDataFile = tuning == 1
        store = try await BlobStore.open(directory: directory, options: options)
        self.keys = keys
    }

    func put(_ value: [UInt8], at numbers: Range<UInt64>) async throws {
        try await store.write { for number in numbers { $0.put(value, forKey: keys.text(number)) } }
    }

    func put(_ value: [UInt8], writers: Int, nextKey: @escaping @Sendable () -> UInt64?)
        async throws
    {
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<writers {
                group.addTask {
                    while let number = nextKey() {
                        try await store.put(value, forKey: keys.text(number))
                    }
                }
            }
        }
    }

    /// Blocks, like the peers' calls.
    func get(_ key: UInt64) throws -> [UInt8] {
        try store.blockingValue(forKey: keys.text(key)) ?? []
    }

    func scan() async throws -> Int {
        var total = 0
        for try await item in store.items() {
            total += try store.blockingValue(forKey: item)?.count ?? 0
        }
        return total
    }

    func countKeys(prefix: String) async throws -> Int {
        var count = 0
        for try await _ in store.items(prefix: prefix) { count += 1 }
        return count
    }

    func remove(_ numbers: [UInt64]) async throws {
        for start in stride(from: 0, to: numbers.count, by: BlobStore.Batch.maximumCount) {
            try await store.write {
                for number in numbers[start...].prefix(BlobStore.Batch.maximumCount) {
                    $0.remove(keys.text(number))
                }
            }
        }
    }

    func compact() async throws { try await store.compact() }

    func close() async { await store.close() }
}
