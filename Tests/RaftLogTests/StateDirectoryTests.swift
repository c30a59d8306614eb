import Glibc
import RaftLog
import TestSupport
import Testing

@Suite struct StateDirectoryTests {
    @Test func aLogThatWasMovedOrReplacedHasVanished() throws {
        let root = try TemporaryDirectory()
        let log = try RaftLog(directory: root.file("raft"))
        defer { log.close() }
        let directory = StateDirectory(root.path)
        #expect(directory.problem() == nil)
        #expect(!StateDirectory.hasCluster(root.path))
        try #require(unsafe rename(root.file("raft"), root.file("moved")) == 0)
        #expect(directory.problem()?.contains("has vanished") == true)
        log.close()
        try RaftLog(directory: root.file("raft")).close()
        #expect(directory.problem()?.contains("has vanished") == true)
    }
}
