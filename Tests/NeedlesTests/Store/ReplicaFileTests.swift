import Model
import Platform
import Testing

@testable import Needles

@Suite struct ReplicaFileTests {
    /// Format 1, as the reference describes it; zeros follow.
    private static let fixture: [UInt8] = Array(
        [
            [4, 0xe0, 0xf6, 0x16],
            [0x57, 0x52, 0x50, 1],
            [0, 0, 0, 0, 0, 0, 0x12, 0x34],
            [0, 0, 0, 0, 0, 0, 0, 0x4d],
            [0, 0, 0, 0, 0, 0, 0, 5],
            [1],
            [3, 0x61, 0x3a, 0x31],
        ].joined())
    private static let whole = fixture + [UInt8](repeating: 0, count: 512 - fixture.count)

    private let scratch = Scratch()

    private var expected: ReplicaFile {
        var file = ReplicaFile(directory: 0x1234, wasActive: true)
        file.epoch = 77
        file.peers = ["a:1"]
        return file
    }

    private func open(_ names: String...) throws -> VolumeStore {
        var configuration = StoreConfiguration(
            directories: names.map { .init(path: scratch.file($0), maxVolumes: 4) })
        configuration.sync = .none
        return try VolumeStore(configuration, logger: quiet)
    }

    /// Creates volume 7 in a directory, with a file under key 1 if there are `bytes`.
    private func make(in name: String, _ bytes: [UInt8]?) throws {
        let store = try open(name)
        defer { store.close() }
        let volume = try store.create(
            7, collection: "", replication: .single, ttl: .none, diskType: "")
        if let bytes { try volume.put(1, bytes) }
    }

    private func read(_ bytes: [UInt8]) throws -> ReplicaFile? {
        try scratch.write("a/7.replica", bytes)
        let store = try open("a")
        defer { store.close() }
        return store.volume(7)?.replicaFile
    }

    @Test func aGoalIsStoredBehindThePeers() throws {
        var bytes = Self.whole
        var file = expected
        bytes.replaceSubrange(0..<4, with: [0x5c, 0x4f, 0x2c, 0x45])
        bytes[32] = 3
        bytes[510] = 2
        bytes[511] = 10
        file.goal = 0x020a
        try make(in: "a", [1])
        #expect(try read(bytes) == file && file.bytes(lastAppend: 5) == bytes)
        for length in 1...40 {
            file.peers = Array(repeating: String(repeating: "p", count: length), count: 300)
            let stored = try #require(try read(file.bytes(lastAppend: 5)))
            #expect(stored.goal == file.goal && Set(stored.peers) == Set(file.peers))
        }
    }

    @Test func theIndexLocationIsABarePath() throws {
        try make(in: "a", nil)
        try scratch.write("a/index.location", Array("/ssd/indexes".utf8))
        #expect(try IndexLocation.read(in: scratch.file("a")) == "/ssd/indexes")
    }

    @Test func theFormatIsStable() throws {
        try make(in: "a", [1])
        #expect(expected.bytes(lastAppend: 5) == Self.whole)
        #expect(try read(Self.whole) == expected)
    }

    @Test func anOlderDataFileVoidsTheEpoch() throws {
        try make(in: "a", nil)
        let file = try #require(try read(Self.whole))
        #expect(file.epoch == 0 && file.directory == 0x1234)
    }

    @Test func aDamagedFileProvesNothing() throws {
        try make(in: "a", [1])
        var flipped = Self.whole
        flipped[23] ^= 1
        for bytes in [flipped, [], Self.fixture, Self.whole + [0]] {
            #expect(try read(bytes) == ReplicaFile(directory: 0, wasActive: true))
        }
    }

    @Test func aFileThatWasLeftBehindFollowsItsVolume() throws {
        try open("a").close()
        try make(in: "b", [1])
        try scratch.write("a/7.replica", Self.whole)
        let store = try open("a", "b")
        defer { store.close() }
        #expect(store.volume(7)?.replicaFile == expected)
        #expect(!PosixDisk().exists(scratch.file("a/7.replica")))
    }

    @Test func peersThatDoNotFitAreLeftOut() throws {
        try make(in: "a", [1])
        var file = expected
        file.peers = [300, 250, 250, 3].map { String(repeating: "a", count: $0) }
        #expect(try read(file.bytes(lastAppend: 5))?.peers.map(\.count) == [250, 3])
    }

    @Test(arguments: [false, true]) func aSecondCopyOutlivesOnlyTheDeletionOfAReplica(
        isReplica: Bool
    ) throws {
        try make(in: "a", [1])
        try make(in: "b", [2])
        let store = try open("a", "b")
        defer { store.close() }
        #expect(try store.volume(7)?.get(1) == [2])
        #expect(
            Array(store.duplicateProblems.texts.keys) == ["duplicates in \(scratch.file("a"))"])
        if isReplica { try store.deleteReplica(7) } else { try store.delete(7) }
        #expect(try store.volume(7)?.get(1) == (isReplica ? [1] : nil))
        #expect(store.duplicateProblems.isEmpty)
    }
}
