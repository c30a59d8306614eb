import Glibc
import Model
import Platform
import Testing

@testable import Needles

/// Directories that are missing or empty although they held volumes.
@Suite struct InventoryTests {
    private let scratch = Scratch()
    private var paths: [String] { ["one/weed", "two/weed", "three/weed"].map(scratch.file) }

    private func open(_ paths: [String]? = nil) throws -> VolumeStore {
        try VolumeStore(.server(paths ?? self.paths), logger: quiet)
    }

    /// Puts one volume into each directory; returns their ids in that order.
    private func fill() throws -> [VolumeID] {
        let store = try open()
        defer { store.close() }
        for id in VolumeID(1)...3 { try store.createPlain(id, in: "a b").put(1, [1]) }
        #expect(Set(store.volumes.map(\.diskID)).count == 3)
        return store.volumes.sorted { $0.diskID < $1.diskID }.map(\.id)
    }

    private func move(_ path: String, to other: String) { #expect(unsafe rename(path, other) == 0) }

    @Test func aDirectoryThatHeldNoVolumeIsRemembered() throws {
        try open().close()
        move(paths[1], to: scratch.file("away"))
        let remembered = VolumeStore.lastVolumes(.server(paths + [scratch.file("new")]))
        #expect(remembered[paths[1]] == [] && remembered[scratch.file("new")] == nil)
    }

    @Test(arguments: 0..<3)
    func anAbsentDirectoryIsReportedAndNotCreated(position: Int) throws {
        let id = try fill()[position]
        move(paths[position], to: scratch.file("away"))
        var configuration = StoreConfiguration.server(paths)
        configuration.directories[position].absence = "its disk is away"
        for _ in 0..<2 {
            #expect(VolumeStore.lastVolumes(configuration)[paths[position]] == [id])
            let store = try VolumeStore(configuration, logger: quiet)
            #expect(!PosixDisk().exists(paths[position]))
            let problem = store.directoryStatuses[position].problem
            #expect(problem?.hasSuffix("not served: its disk is away") == true)
            #expect(store.volumes.count == 2 && store.maxVolumesByDirectory[position] == 0)
            store.close()
        }
        move(scratch.file("away"), to: paths[position])
        let store = try open()
        #expect(store.volumes.count == 3 && store.missingVolumes.isEmpty)
        store.close()
    }

    @Test func anEmptyDirectoryIsUsedAndReportedUntilTheLossIsAccepted() throws {
        let id = try fill()[0]
        Scratch.remove(paths[0])
        try VolumeStore.makeDirectories(paths[0])
        let first = try open()
        #expect(try first.createPlain(4).diskID == 0)
        first.close()

        let store = try open()
        #expect(store.missingVolumes == [.init(id: id, collection: "a b")])
        let list = "\(paths[0])/missing-volumes"
        #expect(store.missingVolumeProblems[paths[0]]?.hasSuffix("remove \(list)") == true)
        if case .outOfReach = store.lookup(id) {} else { Issue.record("volume \(id) is unknown") }
        try PosixDisk().remove(list)
        store.inventory?.update(store.table, ids: store.directoryIDs, now: store.clock.time)
        #expect(store.missingVolumes.isEmpty)
        store.close()
        let last = try open()
        #expect(last.missingVolumes.isEmpty)
        last.close()
    }

    @Test func aDiskThatCameBackIsMissedAgain() throws {
        let id = try fill()[0]
        let real = scratch.file("real")
        let empty = scratch.file("empty")
        try VolumeStore.makeDirectories(empty)
        var record = DirectoryRecord(
            id: "", time: 0, path: paths[0], volumes: [.init(id: id, collection: "a b")])
        for round in UInt64(1)...2 {
            // the only directory, so only a master remembers it
            let whole = try open([paths[0]])
            record.id = whole.directoryIDs[0]
            record.time = round
            whole.close()
            move(paths[0], to: real)
            move(empty, to: paths[0])
            let store = try open([paths[0]])
            store.recall([record])
            #expect(store.missingVolumes.map(\.id) == [id], "round \(round)")
            try PosixDisk().remove("\(paths[0])/missing-volumes")
            store.recall([record])
            #expect(store.missingVolumes.isEmpty)
            store.close()
            move(paths[0], to: empty)
            move(real, to: paths[0])
        }
    }

    @Test(arguments: [true, false])
    func theReportEndsWithTheVolumeOrItsCollection(isBack: Bool) throws {
        let id = try fill()[1]
        Scratch.remove(paths[1])
        try VolumeStore.makeDirectories(paths[1])
        let store = try open()
        #expect(store.missingVolumes.map(\.id) == [id])
        if isBack {
            try store.createPlain(id, in: "a b")
        } else {
            _ = try store.deleteCollection("a b")
        }
        store.close()
        #expect(store.missingVolumes.isEmpty)
        #expect(!PosixDisk().exists("\(paths[1])/missing-volumes"))
    }

    @Test func swappedRemovedAndNewDirectoriesAreNoLoss() throws {
        _ = try fill()
        move(paths[0], to: scratch.file("away"))
        move(paths[1], to: paths[0])
        move(scratch.file("away"), to: paths[1])
        Scratch.remove(paths[2])
        let store = try open([paths[1] + "/", paths[0], scratch.file("new/disk")])
        #expect(store.volumes.count == 2 && store.missingVolumes.isEmpty)
        #expect(store.usableDirectories.count == 3)
        store.close()
    }

    @Test func theOnlyDirectoryIsKnownFromAMaster() throws {
        var configuration = StoreConfiguration.server([paths[0]])
        let record = DirectoryRecord(
            id: "earlier", time: 1, path: paths[0], volumes: [.init(id: 7, collection: "")])
        configuration.recalledDirectories = [record]
        #expect(VolumeStore.lastVolumes(configuration) == [paths[0]: [7]])
        #expect(scratch.names.isEmpty)

        // no master answered at this start
        let store = try open([paths[0]])
        store.recall([record])
        #expect(store.missingVolumes.map(\.id) == [7])
        store.forgetMissing { $0.id == 7 }
        store.close()
        let again = try VolumeStore(configuration, logger: quiet)
        #expect(again.missingVolumes.isEmpty, "a loss is reported once")
        again.close()
    }

    @Test func recordsKeepAnyText() {
        var record = DirectoryRecord(
            id: "x", time: 5, path: "/a b/%41\n\u{301}é",
            volumes: [.init(id: 1, collection: "", replicas: 3, ttlSeconds: 60)])
        record.replaced = ["y", "z"]
        let text = DirectoryRecord.text([record])
        #expect(DirectoryRecord.parse(text) == [record])
        for length in text.indices {
            #expect(DirectoryRecord.parse(Array(text[..<length])).count < 2)
        }
    }
}
