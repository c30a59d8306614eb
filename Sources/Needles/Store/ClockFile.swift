package import Platform

/// The file in a data directory that carries the trust in the clock over to the next process.
package enum ClockFile {
    private static let name = "clock.state"
    private static let version = "2"
    /// The maximum size of the file, in bytes.
    private static let limit = 4096

    /// Makes `clock` continue from the first intact file in `directories`.
    ///
    /// `newest` is the latest append time in Unix nanoseconds, or `nil` if there are no volumes.
    /// Without a file, it is the only time known to have passed. It opens no gap, because another
    /// program may have served the volumes since. Blocks.
    package static func resume(
        _ clock: TrustedClock, from directories: [String], on disk: any Disk, newest: UInt64?
    ) {
        let reached = newest.map { Int64($0 / 1_000_000_000) }
        let found = directories.compactMap { read(in: $0, on: disk, reached: reached ?? 0) }
        clock.resume { now in
            let all = found.map { boot, memory in
                ClockTrust(now, after: memory, isSameBoot: boot != 0 && boot == TrustedClock.bootID)
            }
            var trust = all.first ?? ClockTrust(now, reached: reached)
            // The first disk may have been away for long, while the server went on with the others.
            for other in all.dropFirst() { trust.learn(other.witnessed) }
            return trust
        }
    }

    /// Durably replaces the file of a directory; blocks.
    package static func write(
        _ memory: ClockTrust.Memory, in directory: String, on disk: any Disk
    ) throws(DiskError) {
        let words = [version, "\(TrustedClock.bootID)"] + memory.numbers.map { "\($0)" }
        let lines = [words, memory.witnessed.numbers.map { "\($0)" }]
        let text = lines.map { $0.joined(separator: " ") + "\n" }.joined()
        try disk.replaceFile("\(directory)/\(name)", in: directory, with: Array(text.utf8))
    }

    private static func read(in directory: String, on disk: any Disk, reached: Int64) -> (
        UInt64, ClockTrust.Memory
    )? {
        let path = "\(directory)/\(name)"
        guard disk.exists(path), let bytes = try? disk.readFile(path, limit: limit),
            bytes.last == UInt8(ascii: "\n")
        else { return nil }
        let lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n")
            .map { $0.split(separator: " ") }
        guard let words = lines.first, words.count > 2, let boot = UInt64(words[1]),
            let stored = numbers(words.dropFirst(2)),
            var memory = ClockTrust.Memory(numbers: stored, reached: reached)
        else { return nil }
        // Version 1 was not rewritten as time passed, so the newest record may be much later.
        if words[0] == "1", lines.count == 1 { return (boot, memory) }
        guard words[0] == version, lines.count == 2,
            let witnessed = numbers(lines[1][...]).flatMap({ WitnessedTime(numbers: $0) })
        else { return nil }
        memory.witnessed = witnessed
        return (boot, memory)
    }

    private static func numbers(_ words: ArraySlice<Substring>) -> [Int64]? {
        let numbers = words.compactMap { Int64($0) }
        return numbers.count == words.count ? numbers : nil
    }
}
