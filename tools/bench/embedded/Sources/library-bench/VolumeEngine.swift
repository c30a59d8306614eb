import Needles

/// One volume with the default settings; the second tuning maps the file, as SQLite's does.
struct VolumeEngine: Engine {
    static let name = "Volume"
    static let tunings = 2

    private let store: VolumeStore
    private let volume: Volume

    init(directory: String, valueSize: Int, keys: Keys, tuning: Int) async throws {
        var configuration = StoreConfiguration(directories: [.init(path: directory, maxVolumes: 1)])
        configuration.openWaitSeconds = 3600
        configuration.mapsDataFiles = tuning == 1
        store = try await VolumeStore.open(configuration)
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

    /// Blocks, like the peers' calls.
    func get(_ key: UInt64) throws -> [UInt8] { try volume.blockingValue(at: key) ?? [] }

    func scan() async throws -> Int {
        var total = 0
        try await volume.forEachValue { _, value in total += value.byteCount }
        return total
    }

    func countKeys(prefix: String) -> Int { preconditionFailure("a volume has no string keys") }

    func remove(_ keys: [UInt64]) async throws {
        var batch = Volume.Batch()
        for key in keys { batch.removeValue(at: key) }
        try await volume.commit(batch)
    }

    func compact() async throws { try await volume.vacuum() }

    func close() async { await store.shutdown() }
}
