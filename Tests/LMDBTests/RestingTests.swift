import Foundation
import Glibc
import Synchronization
import TestSupport
import Testing

@testable import LMDB

/// Environments that are open for reading only between writes.
@Suite struct RestingTests {
    private func open(_ path: String, mapSize: Int = 1 << 20) throws -> Environment {
        var options = Environment.Options(tables: ["t"])
        options.mapSize = mapSize
        options.restsBetweenWrites = true
        return try Environment(path: path, options: options)
    }

    /// Descriptors of this process for files whose path begins so.
    private func descriptors(_ path: String) throws -> Int {
        try FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd").count { name in
            let file = "/proc/self/fd/\(name)"
            return (try? FileManager.default.destinationOfSymbolicLink(atPath: file))?
                .hasPrefix(path) == true
        }
    }

    @Test func `one descriptor between writes, and nothing is lost by it`() throws {
        let directory = try TemporaryDirectory()
        for round in UInt64(0)..<3 {
            let environment = try open(directory.file())
            let table = try environment.table("t")
            environment.rest()
            #expect(try descriptors(environment.path) == 1)
            for key in round * 10..<round * 10 + 5 {
                try environment.write { txn throws(LMDBError) in
                    try txn.put16(key, ~key, for: key, in: table)
                }
                #expect(try descriptors(environment.path) > 1)
                environment.rest()
                #expect(try descriptors(environment.path) == 1)
                for earlier in 0...key where earlier % 10 < 5 {
                    #expect(try environment.value16(for: earlier, in: table)?.1 == ~earlier)
                }
            }
            #expect(try environment.statistics(of: table).entries == Int(round + 1) * 5)
            environment.close()
            #expect(try descriptors(environment.path) == 0)
        }
    }

    @Test func `an index larger than the map begins with is written to without a second try`()
        throws
    {
        let directory = try TemporaryDirectory()
        let environment = try open(directory.file(), mapSize: 64 << 10)
        let table = try environment.table("t")
        try environment.write { txn throws(LMDBError) in
            for key in UInt64(0)..<50_000 { try txn.put16(key, 0, for: key, in: table) }
        }
        environment.rest()
        var runs = 0
        try environment.write { txn throws(LMDBError) in
            runs += 1
            for key in UInt64(50_000)..<60_000 { try txn.put16(key, 0, for: key, in: table) }
        }
        #expect(runs == 1)
    }

    /// Every transaction gives all keys its number: a reader that sees two numbers read pages that were
    /// written again under it.
    @Test func `readers see whole snapshots while the file is opened again and again`() throws {
        let directory = try TemporaryDirectory()
        let environment = try open(directory.file(), mapSize: 64 << 10)
        let table = try environment.table("t")
        let faults = Order()
        let isDone = Atomic<Bool>(false)
        @Sendable func write(_ number: UInt64) throws(LMDBError) {
            try environment.write { txn throws(LMDBError) in
                for key in UInt64(0)..<2000 { try txn.put16(number, ~key, for: key, in: table) }
            }
        }
        try write(0)
        onThreads(4) { thread in
            if thread == 0 {
                for number in UInt64(1)...150 {
                    if let error = failure({ () throws(LMDBError) in try write(number) }) {
                        faults.add("\(error)")
                    }
                    if number % 3 != 0 { environment.rest() }
                }
                isDone.store(true, ordering: .releasing)
                return
            }
            var last: UInt64 = 0
            while !isDone.load(ordering: .acquiring) {
                let error = failure { () throws(LMDBError) in
                    if let found = try environment.residentValue16(for: 1000, in: table),
                        found?.1 != ~1000 || (found?.0 ?? 0) < last
                    {
                        faults.add("a stale or wrong value after \(last)")
                    }
                    try environment.read { txn throws(LMDBError) in
                        let first = try txn.value16(for: 0, in: table)?.0 ?? 0
                        if first < last { faults.add("\(first) after \(last)") }
                        last = first
                        try txn.forEach(in: table) { (key, value) throws(LMDBError) in
                            let found = unsafe value.unsafeLoadUnaligned(as: UInt64.self)
                            if UInt64(bigEndian: found) != first { faults.add("\(key)") }
                            return .next
                        }
                    }
                }
                if let error { faults.add("\(error)") }
            }
        }
        #expect(faults.all.prefix(3) == [])
        #expect(try environment.value16(for: 1999, in: table)?.0 == 150)
    }

    /// `weed index` looks in while a server runs.
    @Test func `a reader in another process keeps its snapshot`() async throws {
        let directory = try TemporaryDirectory()
        let environment = try open(directory.file())
        let table = try environment.table("t")
        func write(_ number: UInt64) throws {
            try environment.write { txn throws(LMDBError) in
                for key in UInt64(0)..<2000 { try txn.put16(number, 0, for: key, in: table) }
            }
            environment.rest()
        }
        try write(1)
        async let other: Void = {
            _ = try await ExitTestInput(path: directory.path).pass {
                await #expect(processExitsWith: .success) {
                    let path = try ExitTestInput.take().path
                    var options = Environment.Options(tables: ["t"])
                    options.readOnly = true
                    let environment = try Environment(path: path + "/data.mdb", options: options)
                    let table = try environment.table("t")
                    try environment.read { txn throws(LMDBError) in
                        guard try txn.value16(for: 0, in: table)?.0 == 1 else { exit(2) }
                        close(unsafe Glibc.open(path + "/inside", O_CREAT | O_WRONLY, 0o644))
                        while unsafe access(path + "/written", F_OK) != 0 { usleep(1000) }
                        for key in UInt64(0)..<2000 {
                            guard try txn.value16(for: key, in: table)?.0 == 1 else { exit(3) }
                        }
                    }
                    guard try environment.value16(for: 0, in: table)?.0 == 20 else { exit(4) }
                    exit(0)
                }
            }
        }()
        while unsafe access(directory.file("inside"), F_OK) != 0 {
            try await Task.sleep(for: .milliseconds(1))
        }
        for number in UInt64(2)...20 { try write(number) }
        try store([], at: directory.file("written"))
        try await other
    }

    @Test func `a table that is missing is made`() throws {
        let directory = try TemporaryDirectory()
        try Environment(path: directory.file(), options: .init(tables: ["other"])).close()
        let environment = try open(directory.file())
        #expect(try environment.value16(for: 1, in: environment.table("t")) == nil)
    }
}
