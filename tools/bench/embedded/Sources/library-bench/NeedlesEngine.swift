import Needles

/// One volume with the default settings.
struct NeedlesEngine: Engine {
    static let name = "Needles"
    static let tunings = 1

    private let store: VolumeStore
    private let volume: Volume

    init(directory: String, valueSize: Int, tuning: Int) async throws {
        store = try await VolumeStore.open(directory: directory)
        volume = try await store.openVolume(1)
    }

    func put(_ value: [UInt8], at keys: Range<UInt64>) async throws {
        guard keys.count > 1 else {
            try await volume.put(value, at: keys.lowerBound)
            return
        }
        var batch = Volume.Batch()
        for key in keys { batch.put(value, at: key) }
        try await volume.commit(batch)
    }

    func put(_ value: [UInt8], writers: Int, nextKey: @escaping @Sendable () -> UInt64?)
        async throws
    {
        try await withThrowingDiscardingTaskGroup { group in
            for _ in 0..<writers {
                group.addTask { while let key = nextKey() { try await volume.put(value, at: key) } }
            }
        }
    }

    func get(_ key: UInt64) async throws -> [UInt8] { try await volume.value(at: key) ?? [] }

    func scan() async throws -> Int {
        var total = 0
        for try await entry in volume.entries() { total += consume(entry.value) }
        return total
    }

    func remove(_ keys: [UInt64]) async throws {
        var batch = Volume.Batch()
        for key in keys { batch.removeValue(at: key) }
        try await volume.commit(batch)
    }

    func compact() async throws { try await volume.vacuum() }

    func close() async { await store.shutdown() }
}
