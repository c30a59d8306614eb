import Foundation
import Glibc
import LMDB
import TestSupport
import Testing

@Suite struct DiskFullTests {
    @Test(.requires(.mounts))
    func `a full disk keeps the last commit and heals when space comes back`() throws {
        let directory = try TemporaryDirectory()
        let result = unsafe mount("tmpfs", directory.path, "tmpfs", 0, "size=512k")
        try #require(result == 0, "mount: errno \(errno)")
        defer { unsafe umount2(directory.path, CInt(MNT_DETACH)) }
        let environment = try Environment(path: directory.file())
        let table = environment.main
        try store([UInt8](repeating: 1, count: 100 << 10), at: directory.file("ballast"))
        var kept: UInt64 = 0
        var seen: LMDBError?
        while seen == nil, kept < 100_000 {
            seen = failure { () throws(LMDBError) in
                try environment.write { txn throws(LMDBError) in
                    for key in 1...UInt64(100) {
                        try txn.put16(kept, 0, for: kept + key, in: table)
                    }
                }
            }
            if seen == nil { kept += 100 }
        }
        #expect(
            seen?.description == "\(environment.path): mdb_txn_commit: ENOSPC: no space left, "
                + "nothing was committed; free space and retry")
        #expect(kept > 1000)
        #expect(try environment.statistics(of: table).entries == Int(kept))
        #expect(try environment.value16(for: kept, in: table)?.0 == kept - 100)
        #expect(unsafe unlink(directory.file("ballast")) == 0)
        try environment.write { txn throws(LMDBError) in
            try txn.put16(7, 7, for: kept + 1, in: table)
        }
        environment.close()
        let again = try Environment(path: directory.file())
        #expect(try again.value16(for: kept + 1, in: again.main)?.0 == 7)
        #expect(try again.statistics(of: again.main).entries == Int(kept) + 1)
        again.close()
    }

    /// A size limit stands in for a quota: the write of the commit is cut short, the disk has room.
    @Test func `after a quota was reached writes go on when there is room`() async throws {
        let directory = try TemporaryDirectory()
        try await ExitTestInput(path: directory.file()).pass {
            await #expect(processExitsWith: .success) {
                let path = try ExitTestInput.take().path
                let environment = try Environment(path: path)
                let table = environment.main
                func write(_ keys: Range<UInt64>) -> LMDBError? {
                    failure { () throws(LMDBError) in
                        try environment.write { txn throws(LMDBError) in
                            for key in keys { try txn.put16(key, 1, for: key, in: table) }
                        }
                    }
                }
                func setLimit(_ bytes: rlim_t) {
                    var limit = rlimit(rlim_cur: bytes, rlim_max: rlim_t.max)
                    let name = __rlimit_resource_t(UInt32(RLIMIT_FSIZE.rawValue))
                    guard unsafe setrlimit(name, &limit) == 0 else { exit(2) }
                }
                guard write(1..<2) == nil else { exit(3) }
                signal(SIGXFSZ, SIG_IGN)
                setLimit(66_000)
                guard case .diskFull(let origin) = write(2..<20_000),
                    origin.call == "mdb_txn_commit"
                else { exit(4) }
                guard try environment.value16(for: 1, in: table)?.0 == 1,
                    try environment.statistics(of: table).entries == 1
                else { exit(5) }
                setLimit(rlim_t.max)
                guard write(2..<20_000) == nil else { exit(6) }
                exit(0)
            }
        }
        let environment = try Environment(path: directory.file())
        #expect(try environment.statistics(of: environment.main).entries == 19_999)
        #expect(try environment.value16(for: 19_999, in: environment.main)?.0 == 19_999)
    }

    /// A file system in memory that is sealed: it takes what is written and fails to bring it there.
    @Test(.requires(.loopDevices))
    func `after a failed sync nothing more is written, reads go on`() throws {
        let directory = try TemporaryDirectory()
        let disk = try #require(memory(64 << 20))
        defer { close(disk) }
        let file = "/proc/\(getpid())/fd/\(disk)"
        defer { _ = shell("umount \"$0\"", directory.path) }
        let mount = "mkfs.ext4 -q -O ^has_journal \(file) && mount -o loop \(file) \"$0\""
        try #require(shell(mount, directory.path) == 0)
        let environment = try Environment(path: directory.file())
        let table = environment.main
        func write(_ keys: Range<UInt64>) -> LMDBError? {
            failure { () throws(LMDBError) in
                try environment.write { txn throws(LMDBError) in
                    for key in keys { try txn.put16(key, 1, for: key, in: table) }
                }
            }
        }
        #expect(write(0..<1000) == nil)
        let addSeals = CInt(1033)
        let sealWrites = CInt(8)
        #expect(fcntl(disk, addSeals, sealWrites) == 0)
        let error = write(1000..<2000)
        #expect(
            error?.description
                == "\(environment.path): mdb_txn_commit: errno 5: Input/output error")
        #expect(
            write(1000..<2000)
                == .poisoned(path: environment.path, reason: error?.description ?? ""))
        #expect(try environment.value16(for: 999, in: table)?.0 == 999)
        #expect(try environment.statistics(of: table).entries == 1000)
        environment.close()
    }

    /// A file in memory that can be sealed.
    private func memory(_ bytes: off_t) -> CInt? {
        typealias Create = @convention(c) (UnsafePointer<CChar>, CUnsignedInt) -> CInt
        guard let function = unsafe dlsym(nil, "memfd_create") else { return nil }
        let closeOnExec = CUnsignedInt(1)
        let allowSealing = CUnsignedInt(2)
        let create = unsafe unsafeBitCast(function, to: Create.self)
        let file = unsafe create("disk", closeOnExec | allowSealing)
        guard file >= 0, ftruncate(file, bytes) == 0 else { return nil }
        return file
    }

    /// Runs a script whose `$0` is a directory.
    private func shell(_ script: String, _ directory: String) -> CInt {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/bin/sh")
        process.arguments = ["-c", script, directory]
        guard (try? process.run()) != nil else { return -1 }
        process.waitUntilExit()
        return process.terminationStatus
    }
}
