import Glibc
import Locks
import Model
import Platform
import Testing

@testable import Needles

/// What a store keeps and frees when a program drops or closes it.
@Suite struct StoreLifetimeTests {
    private let scratch = Scratch()
    private let disk = FaultyDisk()

    private func open(sync: SyncMode = .none) async throws -> VolumeStore {
        var configuration = StoreConfiguration(directories: [
            .init(path: scratch.path, maxVolumes: 4)
        ])
        configuration.disk = disk
        configuration.sync = sync
        configuration.checkpointSeconds = 86_400
        return try await VolumeStore.open(configuration)
    }

    private func eventually(_ condition: () throws -> Bool) async throws -> Bool {
        for _ in 0..<6000 {
            if try condition() { return true }
            try await Task.sleep(for: .milliseconds(10))
        }
        return false
    }

    private func openFiles() throws -> [String] {
        try PosixDisk().list("/proc/self/fd").compactMap { name in
            var target = [CChar](repeating: 0, count: 4096)
            let count = unsafe readlink("/proc/self/fd/\(name)", &target, target.count)
            let path = String(decoding: target.prefix(max(0, count)).map(UInt8.init), as: UTF8.self)
            return path.hasPrefix(scratch.path + "/") ? path : nil
        }
    }

    @Test func `a volume without its store keeps the lock and the periodic syncs`() async throws {
        let volume: Volume
        let table: VolumeStore.Table
        do {
            let store = try await open(sync: .interval(milliseconds: 10))
            volume = try await store.openVolume(1)
            table = store.table
        }
        defer {
            // Nothing else can end the threads of a store that was dropped.
            table.state.withLock { $0.isClosed = true }
            table.hasEnded.store(true, ordering: .relaxed)
            volume.close()
        }
        await #expect(throws: NeedleError.inUse(directory: scratch.path, pid: Int(getpid()))) {
            try await open()
        }
        try await volume.put([1], at: 1)
        #expect(try await eventually { !volume.state.withLock { $0.isDirty } })
    }

    @Test func `a closed store leaves no file open`() async throws {
        for round: UInt8 in 1...3 {
            let store = try await open()
            let volume = try await store.openVolume(1)
            try await volume.put([round], at: 1)
            try await volume.vacuum()
            #expect(try !openFiles().isEmpty)
            await store.shutdown()
        }
        #expect(try await eventually { try openFiles().isEmpty })
    }

    @Test(arguments: [true, false])
    func `every shutdown waits for a running vacuum or compaction`(commits: Bool) async throws {
        let store = try await open()
        let volume = try await store.openVolume(1)
        try await volume.put([1], at: 1)
        let isCopying = Atomic(false)
        let mayGoOn = Platform.Semaphore()
        disk.fail { call, path in
            if call == .sync, path.hasSuffix(".cpd"), !isCopying.exchange(true, ordering: .relaxed)
            {
                _ = mayGoOn.wait(.seconds(60))
            }
            return nil
        }
        let vacuum = Task {
            if commits { return try await volume.vacuum() }
            try await WorkerPool.performAlone("compact") { () throws(NeedleError) in
                try volume.compact()
            }
        }
        try #require(try await eventually { isCopying.load(ordering: .relaxed) })
        let shutdowns = (0..<2).map { _ in
            Task {
                await store.shutdown()
                return scratch.names.filter { $0.hasSuffix(".cpd") }
            }
        }
        try #require(try await eventually { volume.committer.isClosed })
        // A shutdown that does not wait has this long to show it.
        try await Task.sleep(for: .milliseconds(300))
        mayGoOn.signal()
        for shutdown in shutdowns { #expect(await shutdown.value == []) }
        let again = try await open()
        #expect(try await again.openVolume(1).value(at: 1) == [1])
        await again.shutdown()
        _ = await vacuum.result
    }

    @Test func `a closed volume leaves the compaction of the next store alone`() async throws {
        let store = try await open()
        let closed = try await store.openVolume(1)
        try await closed.put([1], at: 1)
        try closed.compact()
        await store.shutdown()
        #expect(!scratch.names.contains { $0.hasSuffix(".cpd") })
        let again = try await open()
        let volume = try await again.openVolume(1)
        try volume.compact()
        #expect(throws: NeedleError.closed(1)) { try closed.commitCompaction() }
        closed.discardCompaction()
        #expect(throws: Never.self) { try volume.commitCompaction() }
        #expect(try await volume.value(at: 1) == [1])
        await again.shutdown()
    }

    @Test func `a volume whose data file is missing does not start empty`() async throws {
        func value() async throws -> [UInt8]? {
            try await VolumeStore.withStore(directory: scratch.path) {
                try await $0.openVolume(1).value(at: 1)
            }
        }
        try await VolumeStore.withStore(directory: scratch.path) {
            _ = try await $0.openVolume(1).put([7], at: 1)
        }
        let data = scratch.path + "/1.dat"
        try PosixDisk().rename(data, to: scratch.path + "/away")
        let error = await #expect(throws: NeedleError.self) { try await value() }
        #expect(error?.description.hasPrefix("\(data) is missing") == true)
        try PosixDisk().rename(scratch.path + "/away", to: data)
        #expect(try await value() == [7])
        for path in [data, scratch.path + "/1.vif"] { try PosixDisk().remove(path) }
        #expect(try await value() == nil)
    }

    @Test func `withStore frees the directory after an error`() async throws {
        await #expect(throws: NeedleError.conditionFailed(1, 1)) {
            try await VolumeStore.withStore(directory: scratch.path) { store in
                for _ in 0..<2 { try await store.openVolume(1).put([7], at: 1, if: .absent) }
            }
        }
        let value = try await VolumeStore.withStore(directory: scratch.path) {
            try await $0.openVolume(1).value(at: 1)
        }
        #expect(value == [7])
    }
}
