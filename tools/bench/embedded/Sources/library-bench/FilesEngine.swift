import CSQLite
import Foundation

/// One file per value, which gets its name only once it is synced, so that no crash leaves half of it.
struct FilesEngine: BlockingEngine {
    static let name = "Files"
    static let tunings = 1

    private let directory: String
    private let folder: Int32
    private let names: Keys

    init(directory: String, valueSize: Int, keys: Keys, tuning: Int) {
        self.directory = directory
        folder = open(directory, O_RDONLY | O_DIRECTORY)
        names = keys
        check(folder >= 0, "open")
    }

    private func name(_ key: UInt64) -> String {
        String(
            decoding: names.text(key).utf8.map { $0 == UInt8(ascii: "/") ? UInt8(ascii: "-") : $0 },
            as: UTF8.self)
    }

    /// Syncs a batch with one `syncfs`, which is far faster than a sync of each file.
    func write(_ value: [UInt8], at keys: Range<UInt64>) {
        for key in keys {
            let file = openat(folder, name(key) + ".new", O_WRONLY | O_CREAT, 0o600)
            check(Glibc.write(file, value, value.count) == value.count, "write")
            if keys.count == 1 { check(fdatasync(file) == 0, "fdatasync") }
            Glibc.close(file)
        }
        if keys.count > 1 { check(syncfs(folder) == 0, "syncfs") }
        for key in keys {
            check(renameat(folder, name(key) + ".new", folder, name(key)) == 0, "rename")
        }
        check(fsync(folder) == 0, "fsync")
    }

    func get(_ key: UInt64) -> [UInt8] { content(of: name(key)) }

    private func content(of name: String) -> [UInt8] {
        let file = openat(folder, name, O_RDONLY)
        defer { Glibc.close(file) }
        var status = stat()
        check(fstat(file, &status) == 0, "fstat")
        return [UInt8](unsafeUninitializedCapacity: status.st_size) { memory, count in
            count = max(0, read(file, memory.baseAddress, status.st_size))
        }
    }

    func scan() throws -> Int {
        try FileManager.default.contentsOfDirectory(atPath: directory).sorted()
            .reduce(0) { $0 + consume(content(of: $1)) }
    }

    func countKeys(prefix: String) throws -> Int {
        let start = prefix.dropLast() + "-"
        return try FileManager.default.contentsOfDirectory(atPath: directory)
            .filter { $0.hasPrefix(start) }.sorted().count
    }

    func remove(_ keys: [UInt64]) {
        for key in keys { check(unlinkat(folder, name(key), 0) == 0, "unlink") }
        check(fsync(folder) == 0, "fsync")
    }

    func compact() {}

    func close() { Glibc.close(folder) }

    private func check(_ isDone: Bool, _ call: String) {
        require(isDone, "\(call) in \(directory) failed with errno \(errno)")
    }
}
