import CPosix
import Glibc

/// Memory statistics from `/proc`; unavailable values are 0.
package struct MemoryUse: Sendable {
    /// The machine's total memory in bytes.
    package let all: UInt64
    /// The machine's available memory in bytes.
    package let available: UInt64
    /// The resident set size of this process in bytes.
    package let own: UInt64
    /// The number of threads in this process.
    package let threads: Int

    /// Reads the current values.
    package init() {
        let machine = MemoryUse.text(of: "/proc/meminfo")
        let process = MemoryUse.text(of: "/proc/self/status")
        all = MemoryUse.number("MemTotal", in: machine) << 10
        available = MemoryUse.number("MemAvailable", in: machine) << 10
        own = MemoryUse.number("VmRSS", in: process) << 10
        threads = Int(clamping: MemoryUse.number("Threads", in: process))
    }

    /// Returns free heap pages to the kernel; `malloc` does so only for the top of the heap.
    ///
    /// Blocks, and meanwhile delays threads that allocate.
    package static func trimHeap() { _ = malloc_trim(0) }

    /// Returns the text of a file, with a line feed before its first line.
    private static func text(of path: String) -> String {
        "\n" + (StreamedFile.text(path) ?? "")
    }

    /// Returns the number in the line `name: number unit`, or 0 if there is no such line.
    private static func number(_ name: String, in text: String) -> UInt64 {
        let label = "\n\(name):"
        return unsafe text.withCString { text in
            guard let line = unsafe strstr(text, label) else { return 0 }
            return unsafe strtoull(line + label.utf8.count, nil, 10)
        }
    }
}
