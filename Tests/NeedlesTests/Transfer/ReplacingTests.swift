import Glibc
import Model
import Testing

@testable import Needles

/// A copy from another server that takes the place of an older one.
@Suite struct ReplacingTests {
    private func store(_ scratch: Scratch, _ disk: FaultyDisk = FaultyDisk()) throws -> VolumeStore
    {
        var configuration = StoreConfiguration(directories: [
            .init(path: scratch.path, maxVolumes: 10, indexPath: scratch.file("index"))
        ])
        configuration.disk = disk
        return try VolumeStore(configuration, logger: quiet)
    }

    private func make(_ store: VolumeStore, _ keys: [NeedleKey], _ version: UInt64) throws -> Volume
    {
        let volume = try store.create(
            2, collection: "", replication: .single, ttl: .none, diskType: "")
        for key in keys { try volume.put(key, pattern(key + version, 50)) }
        return volume
    }

    private func leftovers(_ scratch: Scratch) -> [String] {
        (scratch.names + ((try? FaultyDisk().list(scratch.file("index"))) ?? []))
            .filter { $0.contains("incoming") }
    }

    @Test func theNewerOneServesAndTheOlderIsGone() throws {
        let scratches = [Scratch(), Scratch()]
        let source = try store(scratches[0])
        let target = try store(scratches[1])
        let newer = try make(source, [1, 2, 3], 100)
        try newer.drop(2)
        let older = try make(target, [1, 2], 0)
        let incoming = try IncomingTests.copy(newer, to: target)
        #expect(try older.get(1) == pattern(1, 50))
        #expect(throws: NeedleError.self) { try IncomingTests.copy(newer, to: target) }
        let served = try incoming.finish(info: nil)
        #expect(target.volume(2) === served && served !== older)
        #expect(try served.liveSet() == newer.liveSet())
        #expect(leftovers(scratches[1]).isEmpty)
        try served.put(9, [9])
        target.close()
        let again = try store(scratches[1])
        #expect(try again.volume(2)?.get(9) == [9])
        #expect(try again.volume(2)?.get(1) == pattern(101, 50))
        again.close()
        source.close()
    }

    @Test func filesThatTheCopyLacksAreNotLost() throws {
        let scratches = [Scratch(), Scratch()]
        let source = try store(scratches[0])
        let target = try store(scratches[1])
        let newer = try make(source, [1, 2], 100)
        let older = try make(target, [1, 0xab, 0xcd], 0)
        let incoming = try IncomingTests.copy(newer, to: target)
        let error = #expect(throws: NeedleError.self) { try incoming.finish(info: nil) }
        #expect(
            error?.description.contains("has 2 files that the copy lacks (first: needle ab)")
                == true)
        incoming.abandon()
        #expect(target.volume(2) === older && leftovers(scratches[1]).isEmpty)
        // it takes writes as before, and may be replaced when it holds nothing more than the copy
        try older.put(5, [5])
        for key in [NeedleKey(0xab), 0xcd, 5] { try older.drop(key) }
        let served = try IncomingTests.copy(newer, to: target).finish(info: nil)
        #expect(try served.liveSet() == newer.liveSet())
        target.close()
        source.close()
    }

    @Test func whicheverCallFailsOneOfThemIsWhole() throws {
        let place = Scratch()
        let source = try store(place)
        let newer = try make(source, [1, 2, 3], 100)
        let calls: [DiskCall] = [.rename, .syncDirectory, .sync, .create, .write, .remove]
        for call in calls {
            var failed = true
            var number = 0
            while failed {
                number += 1
                let scratch = Scratch()
                let disk = FaultyDisk()
                let target = try store(scratch, disk)
                let older = try make(target, [1, 2], 0)
                let before = try older.liveSet()
                let seen = Counter()
                disk.fail { [number] made, _ in
                    made == call && seen.next() == number ? EIO : nil
                }
                let incoming = try? IncomingTests.copy(newer, to: target)
                let served = try? incoming?.finish(info: nil)
                incoming?.abandon()
                failed = seen.next() > number
                disk.heal()
                let expected = try newer.liveSet()
                let now = try target.volume(2)?.liveSet()
                #expect(
                    now == expected || (served == nil && (now == before || now == nil)),
                    "\(call) \(number)")
                target.close()
                // nothing that a restart would not bring back
                let again = try store(scratch)
                let found = try again.volume(2)?.liveSet()
                #expect(
                    found == expected || (served == nil && found == before), "\(call) \(number)")
                #expect(!leftovers(scratch).contains { scratch.names.contains($0) })
                again.close()
            }
        }
        source.close()
        withExtendedLifetime(place) {}
    }
}
