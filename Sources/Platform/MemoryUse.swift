internal import CPosix
internal import Glibc

/// Memory of the machine and of this process, as the system tells it; 0 for what it does not.
public struct MemoryUse: Sendable {
    /// Bytes of the machine.
    public let all: UInt64
    /// Bytes that programs can still have.
    public let available: UInt64
    /// Bytes in which this process has something.
    public let own: UInt64
    /// Threads of this process.
    public let threads: Int

    /// As it is now.
    public init() {
        let machine = MemoryUse.lines(of: "/proc/meminfo")
        let process = MemoryUse.lines(of: "/proc/self/status")
        all = (machine["MemTotal"] ?? 0) << 10
        available = (machine["MemAvailable"] ?? 0) << 10
        own = (process["VmRSS"] ?? 0) << 10
        threads = Int(clamping: process["Threads"] ?? 0)
    }

    /// Returns the heap's free pages to the system, which by itself happens only at the heap's end.
    ///
    /// Blocks, and meanwhile delays threads that allocate.
    package static func trimHeap() { _ = malloc_trim(0) }

    /// The numbers behind the names of a file, `name: number unit` in each line.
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
