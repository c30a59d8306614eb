internal import CPosix
internal import Glibc

/// Memory statistics from `/proc`; unavailable values are 0.
public struct MemoryUse: Sendable {
    /// The machine's total memory in bytes.
    public let all: UInt64
    /// The machine's available memory in bytes.
    public let available: UInt64
    /// The resident set size of this process in bytes.
    public let own: UInt64
    /// The number of threads in this process.
    public let threads: Int

    /// Reads the current values.
    public init() {
        let machine = MemoryUse.lines(of: "/proc/meminfo")
        let process = MemoryUse.lines(of: "/proc/self/status")
        all = (machine["MemTotal"] ?? 0) << 10
        available = (machine["MemAvailable"] ?? 0) << 10
        own = (process["VmRSS"] ?? 0) << 10
        threads = Int(clamping: process["Threads"] ?? 0)
    }

    /// Returns free heap pages to the kernel; `malloc` does so only for the top of the heap.
    ///
    /// Blocks, and meanwhile delays threads that allocate.
    package static func trimHeap() { _ = malloc_trim(0) }

    /// Parses a file whose lines have the form `name: number unit`.
    private static func lines(of path: String) -> [Substring: UInt64] {
        guard let file = try? PosixDisk().open(path, .read) else { return [:] }
        var bytes = [UInt8](repeating: 0, count: 16 << 10)
        let count =
            unsafe bytes.withUnsafeMutableBufferPointer { buffer in
                try? unsafe file.read(into: UnsafeMutableRawBufferPointer(buffer), at: 0)
            } ?? 0
        let text = String(decoding: bytes.prefix(count), as: UTF8.self)
        var found: [Substring: UInt64] = [:]
        for line in text.split(separator: "\n") {
            let words = line.split(whereSeparator: { $0 == ":" || $0 == " " || $0 == "\t" })
            if words.count > 1, let number = UInt64(words[1]) { found[words[0]] = number }
        }
        return found
    }
}
