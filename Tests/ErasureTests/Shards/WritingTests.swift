import Erasure
import Model
import Needles
import Platform
import ReplicaControl
import Locks
import TestSupport
import Testing

@testable import DiskSupport
@testable import Shards

@Suite struct ShardWritingTests {
    private let all: Holders
    private var empty: Holder { all[6] }

    init() throws { all = try Holders() }

    @Test func aRepeatedRequestDoesNotReplaceTheShardsOfAReplica() async throws {
        let scratch = try TemporaryDirectory(inMemory: true)
        let store = try VolumeStore(directory: scratch.path)
        defer { withExtendedLifetime(scratch) { store.close() } }
        let volume = try store.openOrCreate(7)
        try await volume.put(all.sample.base, at: 1)
        all[0].replica = volume
        let planned = Encoding(id: 2, ratio: all.sample.encoding.ratio, startedAt: 1)
        let write = ShardWrite(
            volume: Holders.name, diskType: "", encoding: planned, source: .replica(1),
            targets: all.locations())
        let encoding = try #require(all[0].host.perform(.write(write)).encoding)
        let plain = try volume.snapshot.read(at: 0, count: Int(volume.snapshot.length))
        #expect(try all[0].host.perform(.write(write)).encoding == encoding)
        try await volume.put([1], at: 2)
        expectError(.refused, "another attempt") { try all[0].host.perform(.write(write)) }
        let base = empty.host.base(encoding, of: 7)
        try base.verify { false }
        #expect(try base.bytes(plain.indices) == plain)
        #expect(all.servers.flatMap(\.files).count == 12)
    }

    @Test func lostShardsAreRebuiltIntoDifferentDirectories() throws {
        all[1].condition = .down
        all[5].condition = .down
        _ = try all[0].host.perform(all.rebuild([1, 5], to: 6))
        #expect(empty.files == [empty.path(1, in: 0), empty.path(5, in: 1)])
        #expect(empty.files.map(empty.disk.content) == [1, 5].map(all.sample.file))
    }

    @Test func aPageBeyondRepairStopsARebuild() throws {
        try all[5].disk.remove(all[5].path(5))
        all[5].restart()
        for number in 0..<2 { all[number].flip(number, page: 7) }
        let rebuild = all.rebuild([5], to: 6)
        expectError(.refused, "only 3 of the 4+2 shards of volume 7 supplied page 7") {
            try empty.host.perform(rebuild)
        }
        all[0].condition = .down
        expectError(.failed, "failed shards: 0, 1, 5 (holder:0") { try empty.host.perform(rebuild) }
        #expect(empty.files.isEmpty)
    }

    @Test func aFailedWriteLeavesNothing() throws {
        func write() throws { _ = try all[0].host.perform(all.rebuild([0, 1], to: 6)) }
        empty.disk.state.withLock { $0.isFull = true }
        expectError(.failed, "No space left") { try write() }
        empty.disk.state.withLock {
            $0.isFull = false
            $0.failNextSync = DiskError.deviceFailed
        }
        expectError(.failed, "fdatasync") { try write() }
        expectError(.cancelled, "at 1000") {
            try all[0].host.perform(all.rebuild([0], to: 6)) { (bytes) throws(StepError) in
                throw StepError(.cancelled, "at \(bytes)")
            }
        }
        empty.rooms = [ShardRoom(usableBytes: 600), ShardRoom(usableBytes: 600, isDraining: true)]
        expectError(.failed, "/0: 56 of 544 bytes are free; /1: is being drained") { try write() }
        #expect(empty.files.isEmpty && empty.host.shards.count == 0)
        empty.rooms[1].refusal = nil
        try write()
    }

    @Test(arguments: [false, true])
    func aShardAvoidsADiskThatItsReserveWouldFill(isReserved: Bool) throws {
        let size = all.sample.format.fileSize
        let reserve = VacuumReserve(shards: isReserved ? size : 0)
        empty.rooms[1] = ShardRoom(usableBytes: size * 3 / 2, reserve: reserve)
        _ = try all[0].host.perform(all.rebuild([0, 1], to: 6))
        #expect(empty.files.count { $0.hasPrefix("/1/") } == (isReserved ? 1 : 0))
    }

    @Test func theSpaceOfAnIncomingShardCountsOnce() throws {
        let size = all.sample.format.fileSize
        empty.rooms = [ShardRoom(usableBytes: 2 * size), ShardRoom(usableBytes: 0)]
        let first = try empty.host.receive(all.sample.upload(0))
        // The next measurement of the disk includes the first shard, but not the second.
        empty.rooms[0].usableBytes = size
        let second = try empty.host.receive(all.sample.upload(1))
        expectError(.failed, "no room") { try empty.host.receive(all.sample.upload(2)) }
        for sink in [first, second] { sink.cancel() }
    }

    @Test func spaceThatIsFreedDuringATransferCanBeUsed() throws {
        empty.measures = true
        empty.rooms = [
            ShardRoom(usableBytes: all.sample.format.fileSize), ShardRoom(usableBytes: 0),
        ]
        let sinks = try [0, 1].map { try empty.host.receive(all.sample.upload($0)) }
        #expect(empty.files.count == 2)
        for sink in sinks { sink.cancel() }
    }

    @Test func aReceiverChecksWhatItIsSent() throws {
        let sample = all.sample
        let host = empty.host
        let sink = try host.receive(sample.upload(0))
        for wrong in [[], sample.pieces[0][1], sample.pieces[1][0], sample.pieces[0][0] + [0]] {
            expectError(.failed, "are not its pages") { try sink.append(wrong) }
        }
        try sink.append(sample.pieces[0][0])
        expectError(.failed, "only 4 of 8 pages") { try sink.finish(sample.encoding) }
        expectError(.failed, "has ended") { try sink.append(sample.pieces[0][1]) }

        let second = try host.receive(sample.upload(0))
        for piece in try Sample(length: 1000, modulus: 9).pieces[0] { try second.append(piece) }
        expectError(.failed, "its checksum") { try second.finish(sample.encoding) }

        var upload = sample.upload(0)
        upload.diskType = "ssd"
        expectError(.failed, "no directory of disk type \"ssd\"") { try host.receive(upload) }
        upload.volume = VolumeName(collection: "a/b", id: 7)
        expectError(.refused, "cannot be part of a file name") { try host.receive(upload) }

        let sinks = try (0..<ShardIntake.limit).map { _ in try host.receive(sample.upload(0)) }
        expectError(.failed, "is receiving 128 shards") { try host.receive(sample.upload(0)) }
        for sink in sinks { sink.cancel() }
        #expect(empty.files.isEmpty)
    }

    @Test func aPowerCutDuringAMoveBetweenDirectoriesLeavesAWholeShard() throws {
        var completed = 0
        for round in 0..<80 {
            empty.disk = SimulatedDisk()
            empty.rooms[0].refusal = nil
            empty.restart()
            try all.sample.store(0, on: empty.host)
            empty.rooms[0].refusal = "is being drained"
            empty.disk.cut(after: round % 10 + 1)
            let isDone = (try? empty.host.perform(all.rebuild([0], to: 6))) != nil
            var losses = SimulatedDisk.Losses()
            empty.disk = empty.disk.afterPowerCut(&all.generator, counting: &losses)
            empty.restart()
            #expect(Set(empty.files.map(empty.disk.content)) == [all.sample.file(0)], "\(round)")
            #expect(!empty.files.contains { $0.hasSuffix(".tmp") })
            #expect(!isDone || empty.files.contains(empty.path(0, in: 1)))
            if isDone { completed += 1 }
        }
        #expect((1..<80).contains(completed))
    }
}
