import Foundation
import Glibc
import Testing

@testable import LMDB

/// An owner beside other processes that hang, die or write.
@Suite struct SharingTests {
    private enum Script: Int, Codable, Sendable { case reads, diesReading, writes }

    private static let keys = UInt64(0)..<2000

    private func open(_ path: String, rests: Bool) throws -> Environment {
        var options = Environment.Options(tables: ["t"])
        options.role = .owner
        options.restsBetweenWrites = rests
        options.verifiesPages = true
        return try Environment(path: path, options: options)
    }

    /// Gives every key this value.
    private func write(_ number: UInt64, _ environment: Environment) throws {
        let table = try environment.table("t")
        try environment.write { txn throws(LMDBError) in
            for key in Self.keys { try txn.put16(number, 0, for: key, in: table) }
        }
        environment.rest()
    }

    private func values(_ environment: Environment) throws -> Set<UInt64?> {
        let table = try environment.table("t")
        return Set(try Self.keys.map { try environment.value16(for: $0, in: table)?.0 })
    }

    private func inode(_ path: String) -> UInt {
        var status = stat()
        return unsafe stat(path, &status) == 0 ? status.st_ino : 0
    }

    /// Runs `body` while another process is inside a transaction, or has died in it.
    private func beside(
        _ script: Script, in directory: TemporaryDirectory, _ body: () throws -> Void
    ) async throws {
        async let other: Void = {
            await #expect(processExitsWith: .success) {
                [path = directory.path as String, script = script.rawValue as Int] in
                try SharingTests.run(Script(rawValue: script), path)
            }
            try store([], at: directory.file("ended"))
        }()
        let signs = script == .diesReading ? ["ended"] : ["inside", "ended"]
        while !signs.contains(where: { inode(directory.file($0)) != 0 }) {
            try await Task.sleep(for: .milliseconds(1))
        }
        let outcome = Result { try body() }
        try store([], at: directory.file("go on"))
        try await other
        try outcome.get()
    }

    private static func run(_ script: Script?, _ path: String) throws {
        var options = Environment.Options(tables: ["t"])
        options.readOnly = script != .writes
        let environment = try Environment(path: path + "/data.mdb", options: options)
        let table = try environment.table("t")
        func hang() {
            close(unsafe Glibc.open(path + "/inside", O_CREAT | O_WRONLY, 0o644))
            while unsafe access(path + "/go on", F_OK) != 0 { usleep(1000) }
        }
        if script == .writes {
            try environment.write { txn throws(LMDBError) in
                for key in keys { try txn.put16(666, 0, for: key, in: table) }
                hang()
            }
            return
        }
        try environment.read { txn throws(LMDBError) in
            if script == .diesReading { _exit(0) }
            hang()
            for key in keys where try txn.value16(for: key, in: table)?.0 != 1 { exit(3) }
        }
    }

    @Test(arguments: [false, true])
    func `a reader that hangs keeps its snapshot, and the file stays small`(rests: Bool)
        async throws
    {
        let directory = try TemporaryDirectory()
        let environment = try open(directory.file(), rests: rests)
        try write(1, environment)
        chmod(directory.file(), mode: 0o640)
        try await beside(.reads, in: directory) {
            // each write replaces about 70 KB
            for number in UInt64(2)...40 { try write(number, environment) }
            #expect(try length(of: directory.file()) < 1 << 20)
        }
        environment.close()
        #expect(try values(open(directory.file(), rests: rests)) == [40])
        let attributes = try FileManager.default.attributesOfItem(atPath: directory.file())
        #expect(attributes[.posixPermissions] as? Int == 0o640)
    }

    @Test func `a reader that died costs neither space nor a copy`() async throws {
        let directory = try TemporaryDirectory()
        let environment = try open(directory.file(), rests: false)
        try write(1, environment)
        let before = inode(directory.file())
        try await beside(.diesReading, in: directory) {
            for number in UInt64(2)...40 { try write(number, environment) }
        }
        #expect(try length(of: directory.file()) < 512 << 10)
        #expect(inode(directory.file()) == before)
    }

    @Test(arguments: [false, true])
    func `a writer that hangs blocks nothing, and its late commit is lost`(rests: Bool) async throws
    {
        let directory = try TemporaryDirectory()
        let environment = try open(directory.file(), rests: rests)
        try write(1, environment)
        try await beside(.writes, in: directory) {
            try write(2, environment)
            #expect(try values(environment) == [2])
            environment.close()
        }
        #expect(try values(open(directory.file(), rests: rests)) == [2])
        let names = try FileManager.default.contentsOfDirectory(atPath: directory.path)
        #expect(names.filter { $0.hasPrefix("data") }.sorted() == ["data.mdb", "data.mdb-lock"])
    }

    @Test func `a write fails without loss while no copy can be made`() async throws {
        let directory = try TemporaryDirectory()
        let environment = try open(directory.file(), rests: false)
        try write(1, environment)
        let obstacle = directory.file("data.mdb.copy")
        try FileManager.default.createDirectory(
            atPath: obstacle, withIntermediateDirectories: false)
        try await beside(.writes, in: directory) {
            #expect(throws: LMDBError.self) { try write(2, environment) }
            #expect(try values(environment) == [1])
            try FileManager.default.removeItem(atPath: obstacle)
            try write(3, environment)
        }
        #expect(try values(environment) == [3])
    }

    /// The lock file names the last transaction, and so the meta page to continue from.
    @Test func `a lock file that belongs to an earlier data file is not trusted`() async throws {
        let (directory, other) = (try TemporaryDirectory(), try TemporaryDirectory())
        try write(1, open(directory.file(), rests: false))
        for number in UInt64(1)...2 { try write(number, open(other.file(), rests: false)) }
        try await beside(.reads, in: directory) {
            #expect(unsafe rename(other.file(), directory.file()) == 0)
            #expect(try values(open(directory.file(), rests: false)) == [2])
        }
    }

    @Test func `a guest creates no lock file, and notices when writes overtake it`() throws {
        let directory = try TemporaryDirectory()
        let owner = try open(directory.file(), rests: false)
        try write(1, owner)
        // a second name stands for a lock file that the guest cannot use
        #expect(unsafe link(directory.file(), directory.file("other")) == 0)
        var options = Environment.Options(tables: ["t"])
        options.readOnly = true
        options.role = .guest
        let guest = try Environment(path: directory.file("other"), options: options)
        #expect(try values(guest) == [1])
        #expect(inode(directory.file("other-lock")) == 0)
        let error = failure { () throws(LMDBError) in
            try guest.read { _ throws(LMDBError) in
                for number in UInt64(2)...3 { try? write(number, owner) }
            }
        }
        #expect(error == .busy(.init(call: "a read without the lock file", path: guest.path)))
        #expect(try values(guest) == [3])
    }

    private func chmod(_ path: String, mode: mode_t) {
        #expect(unsafe Glibc.chmod(path, mode) == 0)
    }
}
