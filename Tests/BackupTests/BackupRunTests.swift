import ClusterClient
import Model
import Needles
import Platform
import Locks
import TestSupport
import Testing

@testable import Backup

@Suite struct BackupRunTests {
    /// Volumes 1, 2, … of these collections, each with one file of 10,000 bytes.
    private func makeWorld(_ collections: String...) async throws -> BackupWorld {
        let world = try BackupWorld()
        for (id, collection) in zip(1..., collections)
            as Zip2Sequence<PartialRangeFrom<VolumeID>, [String]>
        {
            try await add(VolumeInfo(id: id, collection: collection), to: world.cluster)
        }
        return world
    }

    private func add(_ info: VolumeInfo, to cluster: ModelCluster) async throws {
        try cluster.create(info)
        _ = try await cluster.volume(info.id).put(
            [UInt8](repeating: 1, count: 10_000), at: 1, cookie: 7)
    }

    private func failure(_ body: () async throws -> some Any) async -> String {
        do {
            _ = try await body()
            return "no failure"
        } catch {
            return "\(error)"
        }
    }

    @Test
    func
        `a volume keeps the number that was last given for it, and a lower one says what it removes`()
        async throws
    {
        let world = try await makeWorld("a", "b")
        for _ in 0..<4 { _ = try await world.backUp() }
        let console = RecordingConsole()
        _ = try await world.backUp(BackupOptions(VolumeScope(collection: "a"), keeping: 2), console)
        #expect(console.text.contains("volume 1 keeps 2 generations instead of 7: removed 1, 2"))
        try await add(VolumeInfo(id: 3, collection: "a"), to: world.cluster)
        for _ in 0..<3 { _ = try await world.backUp() }
        #expect(
            try [1, 2, 3].map(world.generations) == [[7, 8], [1, 2, 3, 4, 6, 7, 8], [7, 8]])
        #expect(
            try world.list().map(\.state).suffix(4) == [.pruned, .pruned, .complete, .complete])
    }

    @Test func `the backup of a vacuumed replica is not continued from another one`() async throws {
        let world = try await makeWorld("a")
        try await world.cluster.volume(1).vacuum()
        for (node, kind) in [(0, "full"), (0, "unchanged"), (1, "full")] {
            world.cluster.change(1) { $0.members = [ModelCluster.nodes[node]] }
            let console = RecordingConsole()
            _ = try await world.backUp(BackupOptions(), console)
            #expect(console.text.contains(kind))
        }
    }

    @Test func `a replica that was replaced at its address is copied in full`() async throws {
        let world = try await makeWorld("a")
        try await world.cluster.volume(1).vacuum()
        let runs: [(epoch: UInt64, fileID: UInt64, kind: String)] = [
            (1, 0, "full"), (2, 0, "full"), (2, 7, "unchanged"), (3, 7, "unchanged"),
            (3, 8, "full"),
        ]
        for run in runs {
            world.cluster.change(1) {
                $0.epoch = run.epoch
                $0.fileID = run.fileID
            }
            let console = RecordingConsole()
            _ = try await world.backUp(BackupOptions(), console)
            #expect(console.text.contains(run.kind), "\(run)")
        }
    }

    @Test func `the last whole generation of a deleted volume stays with the partial ones`()
        async throws
    {
        let world = try await makeWorld("a")
        for _ in 1...3 { _ = try await world.backUp() }
        let history = world.directory().history(of: 1)
        var partial = try history.backup(3)
        partial.content?.damaged = ["1,0100000007"]
        try history.commit(partial.content, of: partial.info, generation: 3)
        try world.cluster.delete(1)
        _ = try await world.backUp(BackupOptions(keeping: 2))
        #expect(try world.generations(of: 1) == [2, 3, 4])
        _ = try await world.backUp()
        #expect(try world.generations(of: 1).isEmpty)
    }

    /// Four volumes that were backed up and then vacuumed, and a disk with room for two more copies.
    private func makeTightWorld(keeping generations: Int) async throws -> BackupWorld {
        var world = try await makeWorld("a", "b", "c", "d")
        _ = try await world.backUp(BackupOptions(keeping: generations))
        for id in 1...4 as ClosedRange<VolumeID> { try await world.cluster.volume(id).vacuum() }
        world.disk.capacity = world.disk.used + 25_000
        return world
    }

    /// Restores the newest generation, as a plain `weed restore` does, and compares all four volumes.
    private func expectWholeRestore(_ world: BackupWorld) async throws {
        let target = try ModelCluster(id: "other")
        try await world.restore(try #require(world.list().last).generation.number, into: target)
        for id in 1...4 as ClosedRange<VolumeID> {
            let values = try await target.content(of: id).map(\.value)
            #expect(values == [[UInt8](repeating: 1, count: 10_000)], "volume \(id)")
        }
    }

    @Test func `a single generation is replaced volume by volume, wherever the run stops`()
        async throws
    {
        let whole = Steps()
        let console = RecordingConsole()
        let first = try await makeTightWorld(keeping: 1)
        #expect(try await first.backUp(BackupOptions(), console, steps: whole).isComplete)
        #expect(console.text.contains("generation 1 of volume 2, whose new backup is whole"))
        for limit in stride(from: 0, to: whole.taken, by: 13) {
            let world = try await makeTightWorld(keeping: 1)
            _ = try? await world.backUp(steps: Steps(limit: limit))
            if limit.isMultiple(of: 2) { try world.disk.cache.losePower() }
            try await expectWholeRestore(world)
            // A run that finds the disk filled by an unfinished transfer only deletes that.
            _ = try? await world.backUp()
            #expect(try await world.backUp().isComplete, "after \(limit) steps")
        }
    }

    @Test func `a volume that the run could not copy gives up nothing`() async throws {
        var world = try await makeTightWorld(keeping: 1)
        for id in [3, 4] as [VolumeID] { world.cluster.change(id) { $0.isDown = true } }
        #expect(try await world.backUp().failed == [3, 4])
        for id in 1...4 as ClosedRange<VolumeID> { world.cluster.change(id) { $0.isDown = id < 3 } }
        world.cluster.catalog.withLock { $0.rows[2] = nil }
        #expect(await failure { try await world.backUp() }.contains("free space"))
        #expect(try [1, 2, 3, 4].map(world.generations) == [[1, 2], [1, 2], [1], [1]])
        try world.verify(1)
        world.disk.capacity += 10_000
        #expect(try await world.backUp().failed == [1, 2])
        #expect(try [1, 2, 3, 4].map(world.generations) == [[1, 2], [1, 2], [3], [1, 3]])
        try await expectWholeRestore(world)
    }

    @Test func `volumes with two copies make room for an earlier volume`() async throws {
        let world = try await makeTightWorld(keeping: 1)
        for id in [1, 2] as [VolumeID] { world.cluster.change(id) { $0.isDown = true } }
        #expect(try await world.backUp().failed == [1, 2])
        for id in [1, 2] as [VolumeID] { world.cluster.change(id) { $0.isDown = false } }
        try await world.cluster.volume(3).vacuum()
        #expect(try await world.backUp().isComplete)
        try await expectWholeRestore(world)
    }

    @Test func `the copy that replaced a complete generation stays until the next one`()
        async throws
    {
        let world = try await makeTightWorld(keeping: 1)
        world.cluster.change(4) { $0.isDown = true }
        #expect(try await world.backUp().failed == [4])
        try #require(try world.generations(of: 2) == [2])
        try world.cluster.delete(2)
        #expect(try await world.backUp().failed == [4])
        #expect(try world.generations(of: 2) == [2, 3])
    }

    @Test func `neither a partial copy nor another collection's replaces the last one`()
        async throws
    {
        let world = try await makeWorld("a")
        _ = try await world.backUp()
        try await world.cluster.volume(1).vacuum()
        _ = try await world.backUp()
        let history = world.directory().history(of: 1)
        #expect(try history.replacedCopy() == [1])
        let whole = try history.backup(2)
        var partial = whole.content
        partial?.gapBytes = 1
        try history.commit(partial, of: whole.info, generation: 2)
        #expect(try history.replacedCopy().isEmpty)
        try history.commit(whole.content, of: VolumeInfo(id: 1, collection: "b"), generation: 2)
        #expect(try history.replacedCopy().isEmpty)
    }

    @Test func `a full disk never costs the last complete of several generations`() async throws {
        var world = try await makeTightWorld(keeping: 2)
        let text = await failure { try await world.backUp() }
        #expect(text.contains("free space") && !text.contains("-generations"))
        #expect(try world.list().map(\.state) == [.complete, .unfinished])
        try world.verify(1)
        world.disk.capacity += 25_000
        #expect(try await world.backUp().isComplete)
        #expect(try [1, 2, 3, 4].map(world.generations) == [[1, 2], [1, 2], [1, 2], [1, 2]])
    }

    @Test func `a full disk costs only the oldest generations that free space`() async throws {
        var world = try await makeWorld("a", "b")
        for _ in 1...3 {
            try await world.cluster.volume(1).vacuum()
            _ = try await world.backUp()
        }
        try await world.cluster.volume(1).vacuum()
        world.disk.capacity = world.disk.used + 5000
        let console = RecordingConsole()
        #expect(try await world.backUp(BackupOptions(), console).isComplete)
        #expect(console.text.contains("removed generation 1 of volume 1 to make room"))
        #expect(try [1, 2].map(world.generations) == [[2, 3, 4], [1, 2, 3, 4]])
    }

    @Test func `a volume that was unreachable is tried again after the others`() async throws {
        let world = try await makeWorld("a", "b")
        let cluster = world.cluster
        cluster.change(1) { $0.isDown = true }
        var options = BackupOptions()
        options.roundPause = .zero
        let source = ModelConnection(cluster: cluster, steps: Steps(), bug: nil, meanwhile: {})
        let generation = try await BackupRun.perform(from: source, to: world.directory(), options) {
            _, _ in
            cluster.change(1) { $0.isDown = false }
        }
        #expect(generation.isComplete)
        try world.verify(1)
    }

    @Test func `incomplete runs keep the last complete generation`() async throws {
        let world = try await makeWorld("a", "b", "c")
        _ = try await world.backUp(BackupOptions(keeping: 2))
        world.cluster.change(2) { $0.isDown = true }
        try world.cluster.delete(3)
        for _ in 0..<4 { #expect(try await !world.backUp().isComplete) }
        #expect(try [1, 2, 3].map(world.generations) == [[1, 4, 5], [1], [1, 4, 5]])
        #expect(try world.list().first?.state == .complete)
        try world.verify(1)
        world.cluster.change(2) { $0.isDown = false }
        #expect(try await world.backUp().isComplete)
        #expect(try [1, 2, 3].map(world.generations) == [[5, 6], [1, 6], []])
    }

    @Test func `a folder that cannot be written costs only its volume`() async throws {
        var world = try await makeWorld("a", "b")
        _ = try await world.backUp()
        world.disk.forbidden = world.directory().history(of: 1).folder
        let console = RecordingConsole()
        #expect(try await world.backUp(BackupOptions(), console).failed == [1])
        #expect(console.text.contains("chown") && !console.text.contains("-generations"))
        #expect(try world.generations(of: 2) == [1, 2])
    }

    @Test func `an erasure-coded volume fails a backup that includes it`() async throws {
        let world = try await makeWorld("a", "b")
        world.cluster.change(1) { $0.isErasureCoded = true }
        let console = RecordingConsole()
        let generation = try await world.backUp(BackupOptions(), console)
        #expect(!generation.isComplete)
        #expect(generation.failed == [1])
        #expect(console.text.contains("volume 1: not backed up: it is erasure-coded"))
        #expect(try world.generations(of: 2) == [1])
        #expect(await failure { try world.verify(1) }.contains("does not have volume 1"))
        let others = BackupOptions(VolumeScope(collection: "b"), keeping: nil)
        #expect(try await world.backUp(others).isComplete)
    }

    @Test func `a narrower run does not finish the generation of an interrupted one`() async throws
    {
        var world = try await makeWorld("a", "b")
        world.disk.capacity = 15_000
        _ = try? await world.backUp()
        world.disk.capacity = .max
        _ = try await world.backUp(BackupOptions(VolumeScope(volume: 1), keeping: nil))
        #expect(try world.list().map(\.state) == [.unfinished, .complete])
        #expect(try world.directory().lastCompleteGeneration(of: VolumeScope()) == nil)
        #expect(await failure { try world.verify(2) }.contains("does not have volume 2"))
    }

    @Test func `a backup of several ids covers only those volumes`() async throws {
        let world = try await makeWorld("a", "b", "c")
        let scope = VolumeScope(ids: [1, 3], collection: nil)
        _ = try await world.backUp(BackupOptions(scope, keeping: 2))
        #expect(try world.directory().volumes() == [1, 3])
        #expect(try world.directory().lastCompleteGeneration(of: VolumeScope(volume: 3)) != nil)
        for other in [VolumeScope(), VolumeScope(ids: [1, 2], collection: nil)] {
            #expect(try world.directory().lastCompleteGeneration(of: other) == nil)
        }
        let target = try ModelCluster(id: "other")
        try await world.restore(1, scope, into: target)
        #expect(try await target.content(of: 3).count == 1)
        let unknown = BackupOptions(VolumeScope(ids: [9], collection: nil), keeping: nil)
        #expect(await failure { _ = try await world.backUp(unknown) }.contains("no volume 9"))
    }

    @Test func `an id that is no longer known does not stop the other volumes`() async throws {
        let world = try await makeWorld("a", "b", "c")
        let options = BackupOptions(VolumeScope(ids: [1, 2, 3], collection: nil), keeping: 1)
        _ = try await world.backUp(options)
        try world.cluster.delete(2)
        #expect(try await world.backUp(options).isComplete)
        let console = RecordingConsole()
        #expect(try await world.backUp(options, console).failed == [2])
        #expect(console.text.contains("the cluster has no volume 2"))
        #expect(try [1, 3].map(world.generations) == [[2, 3], [2, 3]])
        #expect(try world.list().last?.state == .incomplete)
        try world.verify(3, VolumeScope(ids: [1, 3], collection: nil))
    }

    @Test func `a named volume of another collection keeps its generations`() async throws {
        let world = try await makeWorld("a", "b")
        _ = try await world.backUp()
        let options = BackupOptions(VolumeScope(ids: [1, 2], collection: "a"), keeping: 1)
        #expect(try await world.backUp(options).failed == [2])
        _ = try await world.backUp()
        #expect(try world.generations(of: 2) == [1, 3])
    }

    @Test func `a restore reports a named volume of another collection`() async throws {
        let world = try await makeWorld("a", "b")
        _ = try await world.backUp()
        try world.cluster.delete(2)
        _ = try await world.backUp()
        let scope = VolumeScope(ids: [1, 2], collection: "a")
        for (number, text) in [(1, #"volume 2 in collection "b""#), (2, "not have volume 2")] {
            let target = try ModelCluster(id: "other")
            let message = await failure { try await world.restore(number, scope, into: target) }
            #expect(message.contains(text))
            #expect(try await target.content(of: 1).count == 1)
            #expect(await failure { try world.verify(number, scope) }.contains(text))
        }
    }

    @Test func `the record of a run with several ids keeps its format`() throws {
        let fixture = Repository.fixtures + "/backup/several-volumes.json"
        let generation = try RecordFile.read(Generation.self, at: fixture, on: PosixDisk())
        #expect(generation.scope == VolumeScope(ids: [11, 10, 9, 8, 7, 6, 5, 3], collection: "a"))
        let folder = try TemporaryDirectory()
        try RecordFile.write(generation, to: "1.json", in: folder.path, on: PosixDisk())
        withExtendedLifetime(folder) {
            #expect(Files.read(folder.file("1.json")) == Files.read(fixture))
        }
    }

    @Test func `a continued run keeps the only copy of a volume that was deleted meanwhile`()
        async throws
    {
        var world = try await makeWorld("a", "b")
        world.disk.capacity = 15_000
        _ = try? await world.backUp()
        world.disk.capacity = .max
        try world.cluster.delete(1)
        for _ in 0..<2 { #expect(try await world.backUp().isComplete) }
        try await world.restore(1, VolumeScope(volume: 1), into: world.cluster)
        #expect(try await world.cluster.content(of: 1).count == 1)
    }

    @Test func `a restore does not change the TTL that the catalog remembers`() async throws {
        let world = try await makeWorld("a")
        _ = try await world.backUp()
        try world.cluster.delete(1)
        var options = RestoreOptions()
        options.ttl = try TimeToLive(parsing: "3d")
        #expect(
            await failure { try await world.restore(1, into: world.cluster, options) }.contains(
                "-ttl=0"))
    }

    @Test func `new masters are accepted if the volumes continue, and another cluster is not`()
        async throws
    {
        let world = try await makeWorld("a", "b")
        _ = try await world.backUp()
        world.cluster.catalog.withLock { $0.topologyID = "second" }
        try await world.cluster.volume(1).vacuum()
        #expect(try await world.backUp().isComplete)

        world.cluster.catalog.withLock { $0.topologyID = "third" }
        try world.cluster.delete(2)
        try await add(VolumeInfo(id: 2, collection: "b"), to: world.cluster)
        #expect(
            await failure { try await world.backUp() }.contains(
                /volume 2 does not continue.*-rebind/))
        var options = BackupOptions()
        options.rebinds = true
        options.isFull = true
        #expect(try await world.backUp(options).isComplete)
        #expect(try await world.backUp().isComplete)
    }

    @Test func `a volume whose id was used again keeps its generations`() async throws {
        let world = try await makeWorld("a")
        _ = try await world.backUp(BackupOptions(keeping: 2))
        try world.cluster.delete(1)
        try await add(VolumeInfo(id: 1, collection: "b"), to: world.cluster)
        #expect(try await world.backUp().failed == [1])
        var options = BackupOptions()
        options.isFull = true
        #expect(try await world.backUp(options).isComplete)
        #expect(Files.names(in: world.disk.root).filter { $0.hasSuffix(".dat") } == ["b_1.dat"])
        try await world.restore(1, VolumeScope(collection: "a"), into: ModelCluster(id: "other"))
    }

    @Test func `a generation stays complete when a deleted volume has aged out`() async throws {
        let world = try await makeWorld("a", "b")
        _ = try await world.backUp(BackupOptions(keeping: 2))
        try world.cluster.delete(2)
        for _ in 0..<2 { _ = try await world.backUp() }
        #expect(try world.directory().volumes() == [1])
        #expect(try world.list().map(\.state) == [.complete, .complete])
        for number in [2, 3] { try world.verify(number) }
    }

    @Test func `a generation restores when the record of a deletion in it was pruned`() async throws
    {
        let world = try await makeWorld("a", "b")
        _ = try await world.backUp()
        try world.cluster.delete(2)
        _ = try await world.backUp()
        // An interrupted run prunes the volume, and does not get to remove its folder.
        let history = world.directory().history(of: 2)
        try history.commit(nil, of: VolumeInfo(id: 2, collection: "b"), generation: 3)
        _ = try history.prune(keeping: 1, upTo: 3)
        try world.verify(2)
    }

    @Test func `the metrics keep the time of the last complete run through failed ones`()
        async throws
    {
        let world = try await makeWorld("a\"b")
        let complete = try await world.backUp(BackupOptions(keeping: 1))
        try await add(VolumeInfo(id: 2), to: world.cluster)
        world.cluster.change(2) { $0.isDown = true }
        for _ in 0..<2 { #expect(try await !world.backUp().isComplete) }
        let text = BackupMetrics(
            world.directory(), VolumeScope(collection: "a\"b"), hasSucceeded: false
        ).text
        let labels = #"{dir="\#(world.disk.root)",collection="a\"b"}"#
        #expect(
            text.contains(
                "weed_backup_last_complete_timestamp_seconds\(labels) \(complete.started)\n"))
        #expect(text.contains("weed_backup_last_run_success\(labels) 0\n"))
    }

    @Test(arguments: [[], [FileID(volume: 1, key: 1, cookie: 7)]])
    func `a restore that is stopped at any step is continued`(files: [FileID]) async throws {
        let world = try await makeWorld()
        let info = VolumeInfo(id: 1, replication: try ReplicaPlacement(parsing: "001"))
        try await add(info, to: world.cluster)
        _ = try await world.backUp()
        var options = RestoreOptions()
        options.addsMissing = !files.isEmpty
        for limit in 0... {
            let target = try ModelCluster(id: "other")
            let steps = Steps(limit: limit)
            target.catalog.withLock { $0.rows[1] = ModelCluster.Row(info: info, isDeleted: true) }
            try? await world.restore(1, files: files, into: target, options, steps: steps)
            try await world.restore(1, files: files, into: target, options)
            #expect(target[1]?.members.count == 2, "stopped at step \(limit)")
            guard steps.hasStopped else { break }
        }
    }

    @Test func `a replica that is no member and differs from the backup is left alone`()
        async throws
    {
        let world = try await makeWorld("a")
        _ = try await world.backUp()
        _ = try await world.cluster.volume(1).put([2], at: 2, cookie: 7)
        world.cluster.change(1) {
            $0.isDeleted = true
            $0.members = []
            $0.unlisted = ModelCluster.nodes[0]
        }
        #expect(
            await failure { try await world.restore(1, into: world.cluster) }.contains(
                "is no member"))
    }

    @Test func `changes that clients make while a volume is restored are no failure`() async throws
    {
        let world = try await makeWorld("a")
        _ = try await world.cluster.volume(1).put([2], at: 2, cookie: 7)
        _ = try await world.backUp()
        let target = try ModelCluster(id: "other")
        let hasChanged = Atomic(false)
        try await world.restore(1, into: target) {
            guard target[1] != nil, !hasChanged.exchange(true, ordering: .relaxed) else { return }
            _ = try await target.volume(1).put([3], at: 1, cookie: 7)
            _ = try await target.volume(1).removeValue(at: 2, cookie: 7)
        }
        var again = RestoreOptions()
        again.replacesLost = true
        try await world.restore(1, into: target, again)
        let comparison = await failure { try await world.restore(1, into: target) }
        #expect(comparison.contains(/1 changed since.*1 deleted since/))
        #expect(!comparison.contains("weed restore"))
        #expect(try await target.content(of: 1).map(\.value) == [[3]])
    }

    @Test func `a forgotten volume fails a backup only if it had files`() async throws {
        let world = try await makeWorld("a", "b")
        try world.cluster.create(VolumeInfo(id: 3))
        _ = try await world.backUp()
        world.cluster.catalog.withLock { $0.rows[3] = nil }
        for _ in 0..<2 { #expect(try await world.backUp().isComplete) }
        world.cluster.catalog.withLock { $0.rows[2] = nil }
        let console = RecordingConsole()
        #expect(try await world.backUp(BackupOptions(), console).failed == [2])
        #expect(console.text.contains("-replaceLost 2 -master=master:9333` brings back its 1 file"))
    }

    @Test func `a file is restored with cookie 0, but not with a wrong one`() async throws {
        let world = try await makeWorld("a")
        _ = try await world.backUp()
        let target = try ModelCluster(id: "other")
        func restore(cookie: UInt32) async throws {
            let id = FileID(volume: 1, key: 1, cookie: cookie)
            try await world.restore(1, files: [id], into: target)
        }
        #expect(await failure { try await restore(cookie: 8) }.contains("does not have it"))
        try await restore(cookie: 0)
        #expect(try target.volume(1).read(1, cookie: 7) != nil)
    }
}
