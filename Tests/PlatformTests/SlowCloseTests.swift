import Glibc
import Locks
import TestSupport
import Testing

@testable import Platform

@Suite struct SlowCloseTests {
    /// Returns whether a descriptor is still open when its thread has released the file.
    private func isDeferred(bytes: Int, isDeleted: Bool, onRequestThread: Bool) throws -> Bool {
        let scratch = try TemporaryDirectory()
        defer { withExtendedLifetime(scratch) {} }
        let path = scratch.path + "/file"
        let file = Mutex<(any DiskFile)?>(try PosixDisk().open(path, .create))
        let content = [UInt8](repeating: 1, count: bytes)
        try file.withLock { try unsafe $0?.write(content.span.bytes, at: 0) }
        let descriptor = try #require(file.withLock { $0?.systemDescriptor })
        var before = stat()
        unsafe fstat(descriptor, &before)
        if isDeleted { try PosixDisk().remove(path) }
        let inode = before.st_ino
        let isOpen = Atomic(false)
        let isBlocked = Atomic(false)
        let gate = Mutex(())
        gate.withLock { _ in
            // The background thread waits here, so that the test sees what it has not done yet.
            SlowClose.closeLater {
                isBlocked.store(true, ordering: .releasing)
                gate.withLock { _ in }
            }
            while !isBlocked.load(ordering: .acquiring) { sched_yield() }
            let pool = WorkerPool(name: "test", upTo: 1, defersSlowCloses: onRequestThread)
            pool.submit {
                file.withLock { $0 = nil }
                var after = stat()
                let isSame = unsafe fstat(descriptor, &after) == 0 && after.st_ino == inode
                isOpen.store(isSame, ordering: .relaxed)
            }
            pool.shutdown()
        }
        return isOpen.load(ordering: .relaxed)
    }

    @Test func aRequestThreadDefersOnlyTheCloseOfALargeDeletedFile() throws {
        #expect(try isDeferred(bytes: 8 << 20, isDeleted: true, onRequestThread: true))
        #expect(try !isDeferred(bytes: 8 << 20, isDeleted: true, onRequestThread: false))
        #expect(try !isDeferred(bytes: 8 << 20, isDeleted: false, onRequestThread: true))
        #expect(try !isDeferred(bytes: 4096, isDeleted: true, onRequestThread: true))
    }
}
