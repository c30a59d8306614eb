import BucketMessages
import Model
import Needles
import Platform
import Testing

@testable import Backup

/// What a run spares a volume that has not changed, and what it must still do.
@Suite struct UnchangedVolumeTests {
    private func makeWorld(buckets: VolumeID) async throws -> BackupWorld {
        let world = try BackupWorld()
        for number in 1...buckets {
            let bucket = try #require(BucketName("a.b-\(number)"))
            for (id, collection) in [
                (2 * number - 1, bucket.namesCollection), (2 * number, bucket.dataCollection),
            ] {
                try world.cluster.create(VolumeInfo(id: id, collection: collection))
                _ = try await world.cluster.volume(id).put([1], at: 1, cookie: 7)
            }
        }
        _ = try await world.backUp()
        return world
    }

    private func served(_ id: VolumeID, _ suffix: String, in world: BackupWorld) throws -> String {
        "\(world.disk.root)/\(try #require(world.cluster[id]).info.name)\(suffix)"
    }

    @Test func `an unchanged volume costs two syncs, and no change at the top of the directory`()
        async throws
    {
        var counts: [(syncs: Int, atTop: Int)] = []
        for buckets: VolumeID in [2, 7] {
            let world = try await makeWorld(buckets: buckets)
            world.disk.calls.reset()
            #expect(try await world.backUp().isComplete)
            let calls = world.disk.calls.all
            counts.append(
                (
                    calls.count { $0.name.hasSuffix("sync") },
                    calls.count { !$0.path.hasPrefix(world.disk.root + "/generations") }
                ))
        }
        #expect(counts[1].syncs - counts[0].syncs == 2 * 10)
        #expect(counts[1].atTop == counts[0].atTop)
    }

    @Test func `a run removes what a server has left, and renews links and settings that differ`()
        async throws
    {
        let world = try await makeWorld(buckets: 4)
        let disk = PosixDisk()
        let settings = try disk.readFile(served(2, ".vif", in: world))
        let leftovers = [try served(3, ".1.lmdb", in: world), try served(4, ".idx", in: world)]
        for path in leftovers { _ = try disk.open(path, .create) }
        try disk.remove(served(5, ".dat", in: world))
        try disk.replaceFile(served(6, ".dat", in: world), in: world.disk.root, with: [1])
        try disk.replaceFile(
            served(7, ".vif", in: world), in: world.disk.root,
            with: Array(#"{"readOnly":true}"#.utf8))
        try await world.cluster.volume(8).vacuum()
        #expect(try await world.backUp().isComplete)
        #expect(!leftovers.contains(where: disk.exists))
        for id: VolumeID in 1...8 {
            let history = world.directory().history(of: id)
            let file = history.path(of: try #require(history.newest()?.content).file)
            #expect(try disk.readFile(served(id, ".dat", in: world)) == disk.readFile(file))
            #expect(try disk.readFile(served(id, ".vif", in: world)) == settings)
        }
    }
}
