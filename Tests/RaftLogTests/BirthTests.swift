import Glibc
import RaftLog
import Locks
import Testing

/// What was in the directories below one when they were synced last.
private let synced = Mutex<(watched: String, names: [String: [String]])>(("", [:]))

/// Stands in front of the C library's for the whole test program: nothing else can tell whether a
/// directory was synced.
@_cdecl("fsync")
public func observedSync(_ descriptor: CInt) -> CInt {
    typealias Sync = @convention(c) (CInt) -> CInt
    // RTLD_NEXT, a cast that is not imported
    let next = unsafe dlsym(UnsafeMutableRawPointer(bitPattern: -1), "fsync")
    guard let next = unsafe next else { return -1 }
    let code = unsafe unsafeBitCast(next, to: Sync.self)(descriptor)
    var buffer = [CChar](repeating: 0, count: 4096)
    let length = unsafe readlink("/proc/self/fd/\(descriptor)", &buffer, buffer.count)
    let path = String(decoding: buffer.prefix(max(length, 0)).map(UInt8.init), as: UTF8.self)
    synced.withLock { synced in
        guard code == 0, !synced.watched.isEmpty, path.hasPrefix(synced.watched) else { return }
        synced.names[path] = BirthTests.names(in: path)
    }
    return code
}

@Suite struct BirthTests {
    static func names(in directory: String) -> [String] {
        guard let stream = unsafe opendir(directory) else { return [] }
        defer { unsafe closedir(stream) }
        var names: [String] = []
        while let entry = unsafe readdir(stream) {
            names.append(
                unsafe withUnsafePointer(to: &entry.pointee.d_name) {
                    unsafe $0.withMemoryRebound(to: CChar.self, capacity: 256) {
                        unsafe String(cString: $0)
                    }
                })
        }
        return names
    }

    @Test func `a new log is durable in its directories when it is open`() throws {
        let directory = try MasterDirectory()
        synced.withLock { $0 = (directory.path, [:]) }
        let log = try directory.open()
        let names = synced.withLock { synced in
            defer { synced = ("", [:]) }
            return synced.names
        }
        log.close()
        #expect(names[directory.path]?.contains("raft") == true)
        #expect(names[directory.raft]?.contains("data.mdb") == true)
        #expect(names[directory.raft]?.contains("IDENTITY") == true)
    }
}
