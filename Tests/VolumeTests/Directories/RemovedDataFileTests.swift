import Glibc
import Testing

@testable import Volume

@Suite struct RemovedDataFileTests {
    @Test func aRenamedDirectoryIsReportedWithoutASweep() async throws {
        try await ServiceFixture.run { server in
            let check = RemovedDataFiles(in: 0, of: server.service)
            for _ in 0..<3 { #expect(check.run().isEmpty) }
            let path = server.directory
            let moved = server.directory + ".old"
            unsafe rename(path, moved)
            #expect(check.run().count == 1)
            unsafe rename(moved, path)
            #expect(check.run().isEmpty)
        }
    }

    @Test(arguments: [false, true])
    func anIdleVolumeIsReportedWithoutASweep(isRenamed: Bool) async throws {
        try await ServiceFixture.run { server in
            let check = RemovedDataFiles(in: 0, of: server.service)
            for _ in 0..<3 { #expect(check.run().isEmpty) }
            let path = server.directory + "/3.dat"
            let result = unsafe isRenamed ? rename(path, path + ".old") : unlink(path)
            try #require(result == 0)
            for _ in 0..<2 { #expect(check.run().map { String($0.prefix(5)) } == ["3.dat"]) }
        }
    }
}
