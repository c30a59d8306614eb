import CSQLite
import Foundation

/// One file per value, which gets its name only once it is synced, so that no crash leaves half of it.
struct FilesEngine: BlockingEngine {
    static let name = "Files"
    static let tunings = 1

    private let directory: String
    private let folder: Int32

    init(directory: String, valueSize: Int, tuning: Int) {
        self.directory = directory
        folder = open(directory, O_RDONLY | O_DIRECTORY)
        check(folder >= 0, "open")
    }

    /// Syncs a batch with one `syncfs`, which is far faster than a sync of each file.
    func write(_ value: [UInt8], at keys: Range<UInt64>) {
        for key in keys {
            let file = openat(folder, "\(key).new", O_WRONLY | O_CREAT, 0o600)
            check(Glibc.write(file, value, value.count) == value.count, "write")
            if keys.count == 1 { check(fdatasync(file) == 0, "fdatasync") }
            Glibc.close(file)
        }
        if keys.count > 1 { check(syncfs(folder) == 0, "syncfs") }
        for key in keys { check(renameat(folder, "\(key).new", folder, "\(key)") == 0, "rename") }
        check(fsync(folder) == 0, "fsync")
    }

    func get(_ key: UInt64) -> [UInt8] {
        let file = openat(folder, "\(key)", O_RDONLY)
        defer { Glibc.close(file) }
        var status = stat()
        check(fstat(file, &status) == 0, "fstat")
        return [UInt8](unsafeUninitializedCapacity: status.st_size) { memory, count in
            count = max(0, read(file, memory.baseAddress, status.st_size))
        }
    }

    func scan() throws -> Int {
        let keys = try FileManager.default.contentsOfDirectory(atPath: directory)
            .compactMap { UInt64($0) }
        return keys.sorted().reduce(0) { $0 + consume(get($1)) }
    }

    func remove(_ keys: [UInt64]) {
        for key in keys { check(unlinkat(folder, "\(key)", 0) == 0, "unlink") }
        check(fsync(folder) == 0, "fsync")
    }

    func compact() {}

    func close() { Glibc.close(folder) }

    private func check(_ isDone: Bool, _ call: String) {
        require(isDone, "\(call) in \(directory) failed with errno \(errno)")
    }
}
