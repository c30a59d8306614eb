import Foundation
import Glibc
import LMDB
import Raft
import Synchronization
import TestSupport
import Testing

@testable import RaftLog

@Suite("Snapshots with pages") struct PageTests {
    @Test func `only changed pages are written again, and dropped ones go`() throws {
        let directory = try MasterDirectory()
        try directory.withLog { log throws in
            try log.grow(to: 9)
            try log.saveSnapshot(log.paged(at: 3, [0: [1], 5: [2], 1 << 32: [3]]), compactTo: 3)
            #expect(try log.storedKeys() == [0, 10, 1 << 33])
            try log.saveSnapshot(log.paged(at: 4, [0: [1], 5: [9, 9], 6: [4]]), compactTo: 4)
            #expect(try log.storedKeys() == [0, 11, 12])
        }
        try directory.withLog { log throws in
            #expect(try log.snapshot == log.paged(at: 4, [0: [1], 5: [9, 9], 6: [4]]))
        }
    }

    @Test func `the first page raises schema 2, and a snapshot without pages deletes them`() throws
    {
        let directory = try MasterDirectory()
        try directory.withLog { log throws in
            try log.grow(to: 9)
            try log.contents.transact { (txn, _) throws(LMDBError) in
                try log.contents.putVersion(2, txn)
            }
            try log.saveSnapshot(log.snapshot(at: 2), compactTo: 0)
            #expect(try log.contents.storedVersion() == 2)
            try log.saveSnapshot(log.paged(at: 3, [7: [1]]), compactTo: 0)
            #expect(try log.contents.storedVersion() == 3)
            try log.saveSnapshot(log.snapshot(at: 4), compactTo: 0)
            #expect(try log.storedKeys() == [])
        }
    }

    @Test func `an unfinished snapshot leaves the stored one, and the next one cleans up`() throws {
        let directory = try MasterDirectory()
        try directory.withLog { log throws in
            try log.grow(to: 9)
            try log.saveSnapshot(log.paged(at: 3, [0: [1], 1: [2]]), compactTo: 3)
            let next = log.paged(at: 5, largePages(5))
            #expect(try log.stagePages(of: next, from: 0) == 4)
        }
        try directory.withLog { log throws in
            #expect(try log.snapshot == log.paged(at: 3, [0: [1], 1: [2]]))
            try log.saveSnapshot(log.paged(at: 6, [0: [1], 1: [3]]), compactTo: 6)
            #expect(try log.storedKeys() == [0, 3])
            #expect(try log.snapshot == log.paged(at: 6, [0: [1], 1: [3]]))
        }
    }

    @Test func `a leader's snapshot overtakes one that is being saved`() throws {
        let directory = try MasterDirectory()
        let log = try directory.open()
        try log.grow(to: 9)
        let thread = RaftStorageThread(log)
        defer { thread.close() }
        let gate = Waiter<Void>()
        let saved = Waiter<UInt64>()
        let installed = Waiter<Void>()
        let theirs = log.paged(at: 50, [1: [7], 2: [8]])
        thread.run({ _ in _ = gate.value() }) { _ in }
        thread.saveSnapshot(log.paged(at: 5, largePages(5)), compactTo: 5) { saved.set($0) }
        thread.submit(PersistBatch(snapshot: theirs)) { installed.set($0) }
        gate.set(.success(()))
        try installed.value().get()
        #expect(saved.value() == .success(51))
        #expect(try log.snapshot == theirs)
    }

    @Test func `the ballast grows with the pages`() throws {
        let directory = try MasterDirectory()
        let log = try directory.open()
        try log.grow(to: 9)
        let thread = RaftStorageThread(log)
        defer { thread.close() }
        let saved = Waiter<UInt64>()
        thread.saveSnapshot(log.paged(at: 5, largePages(5)), compactTo: 5) { saved.set($0) }
        #expect(saved.value() == .success(6))
        var status = stat()
        #expect(unsafe stat(directory.raft + "/ballast", &status) == 0)
        #expect(status.st_blocks * 512 >= 12 << 20)
    }

    @Test(arguments: ["flipped", "missing", "moved", "stale"])
    func `a damaged page is refused`(damage: String) throws {
        let directory = try MasterDirectory()
        try directory.withLog { log throws in
            try log.grow(to: 9)
            try log.saveSnapshot(log.paged(at: 3, [1: [1], 2: [2]]), compactTo: 3)
            _ = try log.stagePages(of: log.paged(at: 4, [1: [5]]), from: 0)
        }
        try directory.tamper { (txn, table) throws(LMDBError) in
            guard let state = table("sm") else { return }
            let source: UInt64 = ["moved": 4, "stale": 3][damage] ?? 2
            var value = try txn.reading.value(for: source, in: state) ?? []
            if damage == "flipped" { value[4] ^= 1 }
            unsafe try txn.put(value.span.bytes, for: 2, in: state)
            if damage == "missing" { try txn.delete(2, in: state) }
        }
        guard case .damaged(_, let record, _, _) = openingFailure(directory) else {
            Issue.record("the log was opened")
            return
        }
        #expect(record == "snapshot page 1")
    }

    /// A child saves and installs snapshots whose pages all name the snapshot's index, until it is killed.
    @Test(arguments: 0..<4) func `kill -9 leaves one whole snapshot`(round: Int) async throws {
        let directory = try MasterDirectory()
        try await ExitTestInput(path: directory.path, round: round).pass {
            await #expect(processExitsWith: .signal(SIGKILL)) {
                let input = try ExitTestInput.take()
                let path = input.path
                let round = input.round
                let log = try RaftLog(directory: path + "/raft")
                try log.grow(to: 2)
                let thread = RaftStorageThread(log)
                for index in stride(from: 2 as UInt64, to: 10_000, by: 2) {
                    let saved = Waiter<UInt64>()
                    thread.saveSnapshot(log.paged(at: index, largePages(index)), compactTo: index) {
                        saved.set($0)
                    }
                    _ = try saved.value().get()
                    if index == 2 {
                        Thread {
                            usleep(UInt32(3000 + round * 23_000))
                            kill(getpid(), SIGKILL)
                        }.start()
                    }
                    let theirs = log.paged(at: index + 1, largePages(index + 1))
                    try log.persist([PersistBatch(snapshot: theirs, entries: [entry(index + 2)])])
                }
            }
        }
        let snapshot = try #require(try directory.withLog { try $0.snapshot })
        #expect(snapshot.pages.count == 6)
        #expect(snapshot.pages.values.allSatisfy { $0.last == UInt8(snapshot.index % 256) })
    }
}

/// Six pages of 1 MiB, which take two rounds of staging.
private func largePages(_ index: UInt64) -> [UInt64: [UInt8]] {
    let page = [UInt8](Data(repeating: UInt8(index % 256), count: 1 << 20))
    return Dictionary(uniqueKeysWithValues: (0..<6).map { ($0, page) })
}

extension RaftLog {
    fileprivate func paged(at index: UInt64, _ pages: [UInt64: [UInt8]]) -> Snapshot {
        var snapshot = snapshot(at: index)
        snapshot.pages = pages
        return snapshot
    }

    fileprivate func storedKeys() throws(RaftLogError) -> [UInt64] {
        try contents.inspect { (txn, _) throws(LMDBError) in try contents.pageKeys(txn) }
    }
}
