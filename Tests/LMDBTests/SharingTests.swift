import Foundation
import Glibc
import Testing

@testable import LMDB

/// An owner beside other processes that hang, die or write.
@Suite struct SharingTests {
    private enum Script: String { case reads, diesReading, writes }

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

    /// Enters a transaction, says so, and waits for a byte of input.
    ///
    /// Then a writer commits, and a reader checks that it still sees the value 1.
    private static let program = """
        import ctypes as c, os, sys
        lmdb, env, txn, dbi = c.CDLL("liblmdb.so.0"), c.c_void_p(), c.c_void_p(), c.c_uint()
        path, script = sys.argv[1:]
        flags = 0 if script == "writes" else 0x20000
        class Value(c.Structure):
            _fields_ = [("size", c.c_size_t), ("data", c.c_char_p)]
        def call(name, *arguments):
            assert getattr(lmdb, "mdb_" + name)(*arguments) == 0, name
        call("env_create", c.byref(env))
        call("env_set_maxdbs", env, 1)
        call("env_open", env, path.encode(), flags | 0x4000, 0o644)
        call("txn_begin", env, None, flags, c.byref(txn))
        call("dbi_open", txn, b"t", 0, c.byref(dbi))
        print(flush=True)
        if script == "diesReading":
            os._exit(0)
        sys.stdin.read(1)
        for number in range(2000):
            key = c.byref(Value(8, number.to_bytes(8, "big")))
            if script == "writes":
                call("put", txn, dbi, key, c.byref(Value(16, b"x" * 16)), 0)
            else:
                value = (c.c_size_t * 2)()
                call("get", txn, dbi, key, value)
                assert c.string_at(value[1], 8) == (1).to_bytes(8, "big")
        call("txn_commit", txn)
        """

    /// Runs `body` while another process is inside a transaction, or has died in it.
    ///
    /// Not an exit test: one that waits occupies a thread that other tests need.
    private func beside(
        _ script: Script, in directory: TemporaryDirectory, _ body: () throws -> Void
    ) throws {
        let process = Process()
        let input = Pipe()
        let output = Pipe()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = ["python3", "-c", Self.program, directory.file(), script.rawValue]
        process.standardInput = input
        process.standardOutput = output
        try process.run()
        let sign = try output.fileHandleForReading.read(upToCount: 1)
        try #require(sign?.count == 1)
        if script == .diesReading { process.waitUntilExit() }
        let outcome = Result { try body() }
        if script != .diesReading { try input.fileHandleForWriting.write(contentsOf: Data([10])) }
        process.waitUntilExit()
        #expect(process.terminationStatus == 0)
        try outcome.get()
    }

    @Test(arguments: [false, true])
    func `a reader that hangs keeps its snapshot, and the file stays small`(rests: Bool) throws {
        let directory = try TemporaryDirectory()
        let environment = try open(directory.file(), rests: rests)
        try write(1, environment)
        chmod(directory.file(), mode: 0o640)
        try beside(.reads, in: directory) {
            // each write replaces about 70 KB
            for number in UInt64(2)...40 { try write(number, environment) }
            #expect(try length(of: directory.file()) < 1 << 20)
        }
        environment.close()
        #expect(try values(open(directory.file(), rests: rests)) == [40])
        let attributes = try FileManager.default.attributesOfItem(atPath: directory.file())
        #expect(attributes[.posixPermissions] as? Int == 0o640)
    }

    @Test func `a reader that died costs neither space nor a copy`() throws {
        let directory = try TemporaryDirectory()
        let environment = try open(directory.file(), rests: false)
        try write(1, environment)
        let before = inode(directory.file())
        try beside(.diesReading, in: directory) {
            for number in UInt64(2)...40 { try write(number, environment) }
        }
        #expect(try length(of: directory.file()) < 512 << 10)
        #expect(inode(directory.file()) == before)
    }

    @Test(arguments: [false, true])
    func `a writer that hangs blocks nothing, and its late commit is lost`(rests: Bool) throws {
        let directory = try TemporaryDirectory()
        let environment = try open(directory.file(), rests: rests)
        try write(1, environment)
        try beside(.writes, in: directory) {
            try write(2, environment)
            #expect(try values(environment) == [2])
            environment.close()
        }
        #expect(try values(open(directory.file(), rests: rests)) == [2])
        let names = try FileManager.default.contentsOfDirectory(atPath: directory.path)
        #expect(names.filter { $0.hasPrefix("data") }.sorted() == ["data.mdb", "data.mdb-lock"])
    }

    @Test func `a write fails without loss while no copy can be made`() throws {
        let directory = try TemporaryDirectory()
        let environment = try open(directory.file(), rests: false)
        try write(1, environment)
        let obstacle = directory.file("data.mdb.copy")
        try FileManager.default.createDirectory(
            atPath: obstacle, withIntermediateDirectories: false)
        try beside(.writes, in: directory) {
            #expect(throws: LMDBError.self) { try write(2, environment) }
            #expect(try values(environment) == [1])
            try FileManager.default.removeItem(atPath: obstacle)
            try write(3, environment)
        }
        #expect(try values(environment) == [3])
    }

    /// The lock file names the last transaction, and so the meta page to continue from.
    @Test func `a lock file that belongs to an earlier data file is not trusted`() throws {
        let directory = try TemporaryDirectory()
        let other = try TemporaryDirectory()
        try write(1, open(directory.file(), rests: false))
        for number in UInt64(1)...2 { try write(number, open(other.file(), rests: false)) }
        try beside(.reads, in: directory) {
            #expect(unsafe rename(other.file(), directory.file()) == 0)
            let found = try values(open(directory.file(), rests: false))
            #expect(found == [2])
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
