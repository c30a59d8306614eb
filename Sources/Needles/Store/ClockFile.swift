package import Platform

/// The file in a data directory that carries the trust in the clock over to the next process.
package enum ClockFile {
    private static let name = "clock.state"
    private static let version = "1"
    /// The maximum size of the file, in bytes.
    private static let limit = 4096

    /// Makes `clock` continue from the first intact file in `directories`.
    ///
    /// `newest` is the latest append time in Unix nanoseconds, or `nil` if there are no volumes.
    /// Without a file, it is the only time known to have passed. Blocks.
    package static func resume(
        _ clock: TrustedClock, from directories: [String], on disk: any Disk, newest: UInt64?
    ) {
        let reached = newest.map { Int64($0 / 1_000_000_000) }
        let found = directories.lazy.compactMap { read(in: $0, on: disk) }.first
        clock.resume { now in
            guard let (boot, memory) = found else { return ClockTrust(now, reached: reached) }
            return ClockTrust(
                now, after: memory, isSameBoot: boot != 0 && boot == TrustedClock.bootID)
        }
    }

    /// Durably replaces the file of a directory; blocks.
    package static func write(
        _ memory: ClockTrust.Memory, in directory: String, on disk: any Disk
    ) throws(DiskError) {
        let words = [version, "\(TrustedClock.bootID)"] + memory.numbers.map { "\($0)" }
        let line = Array((words.joined(separator: " ") + "\n").utf8)
        try disk.replaceFile("\(directory)/\(name)", in: directory, with: line)
    }

    private static func read(in directory: String, on disk: any Disk) -> (
        UInt64, ClockTrust.Memory
    )? {
        let path = "\(directory)/\(name)"
        guard disk.exists(path), let bytes = try? disk.readFile(path, limit: limit),
            bytes.last == UInt8(ascii: "\n")
        else { return nil }
        let words = String(decoding: bytes.dropLast(), as: UTF8.self).split(separator: " ")
        let numbers = words.dropFirst(2).compactMap { Int64($0) }
        guard numbers.count == words.count - 2, words[0] == version, let boot = UInt64(words[1]),
            let memory = ClockTrust.Memory(numbers: numbers)
        else { return nil }
        return (boot, memory)
    }
}
