import Foundation
import Glibc
import Raft
import RaftLog
import TestSupport
import Testing

@Suite struct DiskFullTests {
    @Test(.requires(.mounts))
    func `a full disk refuses and changes nothing`() throws {
        let directory = try MasterDirectory()
        let result = unsafe mount("tmpfs", directory.path, "tmpfs", 0, "size=512k")
        try #require(result == 0, "mount: errno \(errno)")
        defer { unsafe umount2(directory.path, CInt(MNT_DETACH)) }
        let ballast = directory.path + "/ballast"
        try directory.store([UInt8](repeating: 1, count: 100 << 10), at: ballast)
        let last = try directory.withLog { log throws in
            try log.grow(to: 1)
            var number: UInt64 = 1
            var seen: RaftLogError?
            while seen == nil, number < 10_000 {
                let next = Entry(
                    index: number + 1, term: 1, type: 1,
                    payload: [UInt8](repeating: 9, count: 1000))
                seen = failure { () throws(RaftLogError) in
                    try log.persist([PersistBatch(entries: [next])])
                }
                if seen == nil { number += 1 }
            }
            #expect(seen == .diskFull(path: directory.data))
            #expect(
                seen?.description == "\(directory.data): no space left on the device, nothing was "
                    + "written; free space and retry")
            #expect(number > 20)
            #expect(try log.load().entries.count == Int(number))
            try FileManager.default.removeItem(atPath: ballast)
            try log.grow(to: number + 1)
            return number + 1
        }
        try directory.withLog { log throws in #expect(try log.last == (last, 1)) }
    }

    /// The disk fills up beside the ballast: the thread gives that back, compacts and goes on.
    @Test(.requires(.mounts))
    func `the storage thread makes room once and then ends`() throws {
        let directory = try MasterDirectory()
        let result = unsafe mount("tmpfs", directory.path, "tmpfs", 0, "size=24m")
        try #require(result == 0, "mount: errno \(errno)")
        defer { unsafe umount2(directory.path, CInt(MNT_DETACH)) }
        let log = try directory.open()
        try log.grow(to: 200)
        let thread = RaftStorageThread(log)
        defer { thread.close() }
        let saved = Waiter<UInt64>()
        thread.saveSnapshot(log.snapshot(at: 200), compactTo: 0) { saved.set($0) }
        #expect(saved.value() == .success(1))
        let ballast = directory.raft + "/ballast"
        #expect(FileManager.default.fileExists(atPath: ballast))
        // Whatever is free goes, to the last page.
        let filler = unsafe open(directory.path + "/filler", O_WRONLY | O_CREAT, 0o644)
        defer { close(filler) }
        let page = [UInt8](repeating: 1, count: 4096)
        while unsafe page.withUnsafeBytes({ unsafe write(filler, $0.baseAddress, $0.count) }) > 0 {}
        var index: UInt64 = 200
        var failed: RaftLogError?
        while failed == nil, index < 100_000 {
            let waiter = Waiter<Void>()
            let next = Entry(
                index: index + 1, term: 1, type: 1, payload: [UInt8](repeating: 9, count: 20_000))
            thread.submit(PersistBatch(entries: [next])) { waiter.set($0) }
            if case .failure(let error) = waiter.value() { failed = error } else { index += 1 }
        }
        #expect(failed == .diskFull(path: directory.data))
        #expect(!FileManager.default.fileExists(atPath: ballast))
        #expect(index > 250, "the ballast made room for more: \(index)")
        #expect(try log.firstIndex == 201, "what the snapshot covers went")
        #expect(thread.failure == failed)
        try FileManager.default.removeItem(atPath: directory.path + "/filler")
        let late = Waiter<Void>()
        thread.submit(PersistBatch(hardState: HardState(term: 9))) { late.set($0) }
        guard case .failure(.diskFull) = late.value() else {
            Issue.record("a failed thread writes nothing more")
            return
        }
        #expect(try log.hardState.term == 1)
        #expect(try log.last.index == index)
    }
}
