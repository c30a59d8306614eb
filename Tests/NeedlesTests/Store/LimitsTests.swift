import Glibc
import Log
import Model
import Platform
import Locks
import TestSupport
import Testing

@testable import Needles

/// What a machine gives, and takes away.
@Suite struct LimitsTests {
    private func configuration(_ path: String, _ disk: any Disk = PosixDisk()) -> StoreConfiguration
    {
        var configuration = StoreConfiguration(directories: [.init(path: path, maxVolumes: 100)])
        configuration.disk = disk
        configuration.commitThreads = 2
        configuration.openWaitSeconds = 60
        return configuration
    }

    /// Files in a directory that this process has open, by their names.
    private func openFiles(in directory: String) throws -> [String] {
        try PosixDisk().list("/proc/self/fd").compactMap { name in
            var target = [CChar](repeating: 0, count: 4096)
            let count = unsafe readlink("/proc/self/fd/\(name)", &target, target.count)
            let bytes = target.prefix(max(0, count)).map { UInt8(bitPattern: $0) }
            let path = String(decoding: bytes, as: UTF8.self)
            return path.hasPrefix(directory + "/")
                ? String(path.dropFirst(directory.count + 1)) : nil
        }.sorted()
    }

    @Test func `a volume takes two descriptors, new or opened again`() throws {
        let scratch = Scratch()
        let copy = Scratch()
        let ids = VolumeID(1)...9
        let expected = ids.flatMap { ["\($0).1.lmdb", "\($0).dat"] } + ["volume.lock"]
        do {
            let store = try VolumeStore(configuration(scratch.path), logger: quiet)
            for id in ids {
                let volume = try store.create(
                    id, collection: "", replication: .single, ttl: .none, diskType: "")
                try volume.put(1, pattern(1, 100))
                try volume.checkpoint()
            }
            #expect(try openFiles(in: scratch.path) == expected.sorted() + [SyncedRanges.fileName])
            store.close()
        }
        // threads of the first store may hold its files for a moment
        try copy.copy(from: scratch.path)
        let store = try VolumeStore(configuration(copy.path), logger: quiet)
        for volume in store.volumes { #expect(try volume.get(1) == pattern(1, 100)) }
        #expect(store.volumes.count == ids.count)
        #expect(try openFiles(in: copy.path) == expected.sorted())
        store.close()
    }

    /// A disk that cannot read a mapped page gives the signal that a page cut off gives, too.
    @Test func `an index that its disk cannot read is rebuilt while the process goes on`()
        async throws
    {
        let scratch = Scratch()
        let bench = Bench(scratch)
        let volume = try bench.create()
        for key in NeedleKey(1)...3000 { try volume.put(key, pattern(key, 50)) }
        volume.close()
        let index = try #require(bench.indexFile)
        try await ExitTestInput(path: scratch.path).pass {
            await #expect(processExitsWith: .success) {
                let path = try ExitTestInput.take().path
                MappedFiles.watch()
                let bench = Bench(Scratch(existing: path))
                let volume = try bench.open().volume
                guard try volume.get(1) != nil, let file = bench.indexFile else { exit(2) }
                guard unsafe truncate("\(path)/\(file)", 8192) == 0 else { exit(3) }
                for key in NeedleKey(1)...3000 where try volume.get(key) != pattern(key, 50) {
                    exit(4)
                }
                // A return would remove the directory, which the parent still reads.
                withExtendedLifetime(bench) { exit(0) }
            }
        }
        #expect(!scratch.names.contains(index))
        let (again, report) = try bench.open()
        #expect(report.notes == [])
        for key in NeedleKey(1)...3000 { #expect(try again.get(key) == pattern(key, 50)) }
        again.close()
    }

    @Test(.requires(.mounts))
    func `after the disk was full writes and the index go on by themselves`() throws {
        let scratch = Scratch()
        let result = unsafe mount("tmpfs", scratch.path, "tmpfs", 0, "size=3m")
        try #require(result == 0, "mount: errno \(errno)")
        defer { unsafe umount2(scratch.path, CInt(MNT_DETACH)) }
        let bench = Bench(scratch)
        let volume = try bench.create()
        try scratch.write("ballast", [UInt8](repeating: 1, count: 1 << 20))
        var written: NeedleKey = 0
        var failure: (any Error)?
        while failure == nil, written < 100_000 {
            do {
                try volume.put(written + 1, pattern(written + 1, 300))
                written += 1
            } catch {
                failure = error
            }
        }
        guard case .diskFull = failure as? NeedleError else {
            Issue.record("expected a full disk, found \(String(describing: failure))")
            return
        }
        // what the failed write gave back goes, too
        let filler = unsafe open(scratch.file("filler"), O_WRONLY | O_CREAT, 0o644)
        let page = [UInt8](repeating: 1, count: 4096)
        while unsafe page.withUnsafeBytes({ unsafe write(filler, $0.baseAddress, 4096) }) > 0 {}
        close(filler)
        for _ in 0..<3 {
            #expect {
                try volume.checkpoint()
            } throws: {
                if case .diskFull = $0 as? NeedleError { true } else { false }
            }
            #expect(try volume.get(written) == pattern(written, 300))
        }
        #expect(unsafe unlink(scratch.file("ballast")) == 0)
        try volume.checkpoint()
        #expect(volume.state.withLock { $0.watermark == $0.end && $0.flushing == nil })
        try volume.put(written + 1, pattern(7, 300))
        for key in 1...written { #expect(try volume.get(key) == pattern(key, 300)) }
        volume.close()
    }

    @Test func `a directory on a network file system is named once`() throws {
        let scratch = Scratch()
        let disk = FaultyDisk()
        disk.network.withLock { $0 = "NFS" }
        let lines = Mutex<[String]>([])
        let logger = Logger(level: .warning) { line in lines.withLock { $0.append(line) } }
        let store = try VolumeStore(configuration(scratch.path, disk), logger: logger)
        store.close()
        let found = lines.withLock { $0 }
        #expect(found.count == 1)
        #expect(
            found.first?.contains("\(scratch.path) is on NFS: if the file server fails") == true)
    }
}
