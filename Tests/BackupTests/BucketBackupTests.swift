import BucketMessages
import Bytes
import ClusterClient
import Locks
import Model
import Needles
import Platform
import TestSupport
import Testing

@testable import Backup

/// A bucket on a ``ModelCluster``, whose objects have one chunk each.
private final class ModelBucket: Sendable {
    static let names: VolumeID = 5

    private struct State {
        var generator: SeededGenerator
        var chunks: [UInt8: FileID] = [:]
        var volumes: [VolumeID] = []
        var lastKey: NeedleKey = 0
    }

    private let cluster: ModelCluster
    private let state: Mutex<State>

    init(in cluster: ModelCluster, seed: UInt64) async throws {
        self.cluster = cluster
        state = Mutex(State(generator: SeededGenerator(seed: seed)))
        let name = try #require(BucketName("pics"))
        try cluster.create(VolumeInfo(id: Self.names, collection: name.namesCollection))
        for id: VolumeID in [1, 2] { try addVolume(id) }
        for name: UInt8 in 1...6 { try await put(name) }
    }

    private func random(_ count: Int) -> Int {
        state.withLock { Int($0.generator.next() % UInt64(count)) }
    }

    private var volumes: [VolumeID] { state.withLock { $0.volumes } }

    func addVolume(_ id: VolumeID) throws {
        try cluster.create(VolumeInfo(id: id, collection: "s3_pics"))
        state.withLock { $0.volumes.append(id) }
    }

    /// Stores a new version in the order of a gateway, and returns the volume of the old one.
    @discardableResult
    func put(_ name: UInt8, in volume: VolumeID? = nil) async throws -> VolumeID? {
        let volume = volume ?? volumes[random(volumes.count)]
        let (id, old) = state.withLock { state in
            state.lastKey += 1
            let id = FileID(volume: volume, key: state.lastKey, cookie: 7)
            return (id, state.chunks.updateValue(id, forKey: name))
        }
        _ = try await cluster.volume(volume).put([name], at: id.key, cookie: id.cookie)
        var record = NameRecord(.object, tag: id.key, modified: 0)
        record.name = [name]
        record.extents = [Extent(first: id, chunkBits: 21)]
        record.extents[0].size = 1
        _ = try await cluster.volume(Self.names).put(
            Array(record.encoded.readableBytesView), at: RecordKey.object([name]),
            cookie: RecordKey.cookie)
        if let old {
            _ = try await cluster.volume(old.volume).removeValue(at: old.key, cookie: old.cookie)
        }
        return old?.volume
    }

    /// Does what clients and the leader might do between two requests of a backup.
    func step() async throws {
        switch random(40) {
        case 0..<16: try await put(UInt8(1 + random(6)))
        case 16..<19: try await cluster.volume(volumes[random(volumes.count)]).vacuum()
        case 19 where volumes.count < 5: try addVolume(VolumeID(10 + volumes.count))
        default: break
        }
    }
}

@Suite struct BucketBackupTests {
    /// Returns the number of objects in a generation, and how many of them lack their data.
    private func objects(in number: Int, of world: BackupWorld) throws -> (all: Int, lost: Int) {
        let reader = try GenerationReader(world.directory(), number)
        let names = SavedNames(try reader.open(reader.backup(of: ModelBucket.names)).image)
        let data = SavedData { try reader.open(reader.backup(of: $0)).image }
        let records = try names.objects { _ in true }.keys.map(names.record)
        let lost = records.count {
            (try? data.chunk($0.extents[0].first)).map { Array($0.readableBytesView) } != $0.name
        }
        return (records.count, lost)
    }

    /// Backs up busy buckets, and counts the complete generations, and those of them that lack data.
    private func run(seeds: Range<UInt64>, byIDs: Bool = false) async throws -> (
        complete: Int, wrong: Int
    ) {
        var counts = (complete: 0, wrong: 0)
        for seed in seeds {
            let world = try BackupWorld()
            let bucket = try await ModelBucket(in: world.cluster, seed: seed)
            let scope =
                byIDs
                ? VolumeScope(ids: [1, 2, ModelBucket.names], collection: nil)
                : VolumeScope(collection: seed.isMultiple(of: 2) ? nil : "s3_pics")
            for _ in 0..<2 {
                let generation = try await world.backUp(
                    BackupOptions(scope, keeping: nil), meanwhile: bucket.step)
                guard generation.isComplete else { continue }
                counts.complete += 1
                guard try objects(in: generation.number, of: world) != (6, 0) else { continue }
                print("seed \(seed): generation \(generation.number) has a name without data")
                counts.wrong += 1
                if byIDs { return counts }
            }
        }
        return counts
    }

    @Test func `every name of a complete generation has its data, under overwrites and vacuums`()
        async throws
    {
        let counts = try await run(seeds: 1..<13)
        #expect(counts.wrong == 0)
        #expect(counts.complete >= 20)
    }

    @Test func `a backup that takes the volumes only once is caught`() async throws {
        #expect(try await run(seeds: 1..<60, byIDs: true).wrong > 0)
    }

    @Test func `a generation is incomplete if vacuums keep dropping the saved versions`()
        async throws
    {
        let world = try BackupWorld()
        let bucket = try await ModelBucket(in: world.cluster, seed: 1)
        let console = RecordingConsole()
        // The listing of each round comes between the names and the data.
        let generation = try await world.backUp(
            BackupOptions(), console,
            listing: {
                if let old = try await bucket.put(1) {
                    try await world.cluster.volume(old).vacuum()
                }
            })
        #expect(generation.failed == [ModelBucket.names])
        #expect(console.text.contains("some objects of bucket pics lack their data"))
        #expect(try await objects(in: world.backUp().number, of: world) == (6, 0))
    }

    @Test func `a bucket that is deleted during a run leaves no volume in its generation`()
        async throws
    {
        let world = try BackupWorld()
        _ = try await ModelBucket(in: world.cluster, seed: 1)
        let listings = Mutex(0)
        let generation = try await world.backUp(listing: {
            guard
                listings.withLock({ count in
                    count += 1
                    return count
                }) == 2
            else { return }
            for id in [1, 2, ModelBucket.names] { try world.cluster.delete(id) }
        })
        #expect(generation.isComplete)
        #expect(generation.volumes.isEmpty)
    }
}
