import Glibc
import Platform
import TestSupport
import Testing

@testable import Needles

@Suite struct WriteProbeTests {
    private let disk = FaultyDisk()
    private let probe = WriteProbe()

    private func failOneWrite(_ code: CInt) {
        #expect(throws: DiskError.self) {
            try probe.observe { () throws(DiskError) in
                throw DiskError(call: "pwrite", path: "3.dat", code: code)
            }
        }
    }

    @Test func aDiskWithoutFailedWritesIsNotTouched() throws {
        let directory = try TemporaryDirectory()
        disk.fail { _, _ in EIO }
        probe.run(in: directory.path, on: disk)
        #expect(probe.failure == nil)
    }

    @Test func aSingleFailureDoesNotCloseTheDirectory() throws {
        let directory = try TemporaryDirectory()
        failOneWrite(EIO)
        probe.run(in: directory.path, on: disk)
        #expect(probe.failure == nil)
    }

    @Test(arguments: [(DiskCall.create, EACCES), (.write, EDQUOT), (.write, EROFS), (.sync, EIO)])
    func aLastingFailureIsReportedUntilAWriteSucceeds(_ call: DiskCall, _ code: CInt) throws {
        let directory = try TemporaryDirectory()
        disk.fail { made, _ in made == call ? code : nil }
        failOneWrite(code)
        for _ in 0..<3 {
            probe.run(in: directory.path, on: disk)
            #expect(probe.failure?.contains("(errno \(code))") == true)
        }
        disk.fail { _, _ in EMFILE }
        probe.run(in: directory.path, on: disk)
        #expect(probe.failure?.contains("(errno \(code))") == true)
        disk.heal()
        probe.run(in: directory.path, on: disk)
        #expect(probe.failure == nil)
    }

    @Test func aLackOfDescriptorsIsNoFaultOfTheDisk() throws {
        let directory = try TemporaryDirectory()
        disk.fail { _, _ in EMFILE }
        failOneWrite(EMFILE)
        probe.run(in: directory.path, on: disk)
        #expect(probe.failure == nil)
    }
}
