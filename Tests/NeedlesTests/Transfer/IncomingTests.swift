import Model
import Testing

@testable import Needles

/// Volumes that are copied here from another server.
@Suite struct IncomingTests {
    static func store(_ scratches: [Scratch], bases: BaseProvider? = nil) throws -> VolumeStore {
        var configuration = StoreConfiguration(
            directories: scratches.map { .init(path: $0.path, maxVolumes: 10) })
        configuration.bases = bases
        configuration.commitThreads = 2
        configuration.openWaitSeconds = 60
        return try VolumeStore(configuration, logger: quiet)
    }

    /// Copies a volume from one store to another.
    @discardableResult
    static func copy(_ volume: Volume, to store: VolumeStore) throws -> IncomingVolume {
        let data = volume.snapshot
        let incoming = try store.receive(
            volume.id, collection: volume.collection, diskType: "", length: data.length)
        try incoming.write(data.read(at: 0, count: Int(data.length)), at: 0)
        return incoming
    }

    @Test func whatServesIsNotTakenAwayByWhoGaveUp() throws {
        let scratches = [Scratch(), Scratch()]
        let source = try IncomingTests.store([scratches[0]])
        let target = try IncomingTests.store([scratches[1]])
        let volume = try source.create(
            2, collection: "", replication: .single, ttl: .none, diskType: "")
        try volume.put(1, [1])
        let first = try IncomingTests.copy(volume, to: target)
        first.abandon()
        #expect(scratches[1].names.filter { $0.hasPrefix("2.") } == [])
        let second = try IncomingTests.copy(volume, to: target)
        let copy = try second.finish(info: nil)
        second.abandon()
        #expect(target.volume(2) === copy)
        target.close()
        let again = try IncomingTests.store([scratches[1]])
        #expect(try again.volume(2)?.get(1) == [1])
        again.close()
        source.close()
    }

    @Test func nothingIsTakenInWhileADirectoryCannotBeUsed() throws {
        let scratches = [Scratch(), Scratch()]
        let source = try IncomingTests.store([scratches[0]])
        let volume = try source.create(
            2, collection: "", replication: .single, ttl: .none, diskType: "")
        let bad = scratches[1].file("bad")
        try scratches[1].write("bad", [1])
        let target = try VolumeStore(
            StoreConfiguration(
                directories: [bad, scratches[1].path].map { .init(path: $0, maxVolumes: 10) }),
            logger: quiet)
        let error = #expect(throws: NeedleError.self) {
            try IncomingTests.copy(volume, to: target)
        }
        let text = error?.description ?? ""
        #expect(text.contains("refusing to copy volume 2") && text.contains("in \(bad), which"))
        #expect(text.contains("restart the server once that is fixed, or without that directory"))
        #expect(!scratches[1].names.contains { $0.hasPrefix("2.") })
        target.close()
        source.close()
    }

    @Test(arguments: [false, true])
    func theCopyThatWasChangedLastServes(oldIsFirst: Bool) throws {
        let old = Scratch()
        let new = Scratch()
        func run(_ scratches: [Scratch], _ body: (VolumeStore) throws -> Void) throws {
            let store = try IncomingTests.store(scratches)
            defer { store.close() }
            try body(store)
        }
        try run([old]) { store in
            let volume = try store.create(
                2, collection: "pics", replication: .single, ttl: .none, diskType: "")
            for key in NeedleKey(1)...3 { try volume.put(key, [UInt8(key)]) }
            try run([new]) { target in
                let copy = try IncomingTests.copy(volume, to: target).finish(info: nil)
                try copy.drop(1)
                try copy.put(2, [22])
                // afterwards it is the smaller one
                try copy.compact()
                try copy.commitCompaction()
            }
        }
        let both = oldIsFirst ? [old, new] : [new, old]
        try run(both) { store in
            let volume = try #require(store.volume(2))
            let files = try (1...3).map { try volume.get($0) }
            #expect(files == [nil, [22], [3]])
            let line = store.startReport.first { $0.contains("exists 2 times") } ?? ""
            #expect(line.contains("serving \(new.path)/pics_2.dat"))
            #expect(line.contains("\(old.path)/pics_2.dat"))
        }
        try new.edit("pics_2.dat") { $0 = [3, 0, 0] }
        try run(both) { store in
            #expect(store.volume(2) == nil)
            #expect(store.failedVolumes[2]?.contains("cannot determine which is newer") == true)
            try store.delete(2)
        }
        for scratch in both { #expect(!scratch.names.contains { $0.hasPrefix("pics_2.") }) }
    }
}
