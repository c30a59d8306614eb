import CSQLite
import Foundation
import Synchronization

/// What the table shows for each size of value.
enum Row: String, CaseIterable {
    case singlePuts = "Single puts per second"
    case batchedPuts = "Batched puts per second"
    case concurrentPuts = "Concurrent puts per second"
    case cachedGets = "Cached gets per second"
    case coldGets = "Cold gets per second"
    case scan = "Scanned values per second"
    case prefixScan = "Listing the 200 keys of a prefix, ms"
    case memory = "Memory after writing, MB"
    case reopening = "Reopening after a kill, ms"
    case spaceAfterDeletes = "Space per live byte after deletes"
    case spaceAfterCompaction = "The same after compaction"

    var prefersLess: Bool {
        [.prefixScan, .memory, .reopening, .spaceAfterDeletes, .spaceAfterCompaction].contains(self)
    }
}

/// A size of value, and how many such values a store and a batch hold.
struct Workload {
    static let all = [
        Workload(name: "100 B", size: 100, count: 20_000, batch: 1000),
        Workload(name: "10 KB", size: 10_000, count: 10_000, batch: 1000),
        Workload(name: "100 KB", size: 100_000, count: 1200, batch: 100),
        Workload(name: "4 MB", size: 4_000_000, count: 32, batch: 4),
    ]
    /// This one runs only on request.
    static let million = Workload(name: "64 B, a million", size: 64, count: 1_000_000, batch: 1000)

    let name: String
    let size: Int
    let count: UInt64
    let batch: UInt64

    /// The keys that a process adds before it is killed.
    var keysBeforeKill: Range<UInt64> { count + 1..<count + 1 + count / 4 }

    /// Returns bytes that no layer can compress.
    func makeValue() -> [UInt8] {
        var state = UInt64(size)
        return (0..<size).map { _ in
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return UInt8(state >> 56)
        }
    }

    func load(_ value: [UInt8], at keys: Range<UInt64>, into engine: some Engine) async throws {
        for first in stride(from: keys.lowerBound, to: keys.upperBound, by: Int(batch)) {
            try await engine.put(value, at: first..<min(first + batch, keys.upperBound))
        }
    }
}

/// One round of one engine with one size of value.
struct Trial {
    private static let writers = 16

    let kind: any Engine.Type
    let workload: Workload
    let keys: Keys
    let directory: String
    /// How long a row of repeated calls is measured.
    let duration: Duration

    func run() async throws -> [Row: Double] {
        let value = workload.makeValue()
        var figures: [Row: Double] = [:]
        figures[.singlePuts] = try await measurePuts(value, writers: 1)
        figures[.concurrentPuts] = try await measurePuts(value, writers: Self.writers)
        try empty()
        figures[.batchedPuts] = try await using { engine in
            let start = ContinuousClock.now
            try await workload.load(value, at: 1..<workload.count + 1, into: engine)
            return rate(workload.count, since: start)
        }
        for tuning in 0..<kind.tunings {
            for (row, figure) in try await measureReads(value, tuning: tuning) {
                figures[row] = (row.prefersLess ? min : max)(figures[row] ?? figure, figure)
            }
        }
        figures.merge(try await measureReopening(value)) { $1 }
        let keys = 1..<workload.keysBeforeKill.upperBound
        let removed = keys.filter { $0.isMultiple(of: 2) }
        let liveBytes = Double((keys.count - removed.count) * workload.size)
        try await using { try await $0.remove(removed) }
        figures[.spaceAfterDeletes] = try allocatedBytes() / liveBytes
        try await using { try await $0.compact() }
        figures[.spaceAfterCompaction] = try allocatedBytes() / liveBytes
        try empty()
        return figures
    }

    private func measurePuts(_ value: [UInt8], writers: Int) async throws -> Double {
        try empty()
        return try await using { engine in
            let taken = Atomic<UInt64>(0)
            let start = ContinuousClock.now
            let end = start + duration
            try await engine.put(value, writers: writers) {
                .now < end ? taken.add(1, ordering: .relaxed).newValue : nil
            }
            return rate(taken.load(ordering: .relaxed), since: start)
        }
    }

    private func measureReads(_ value: [UInt8], tuning: Int) async throws -> [Row: Double] {
        let keys = (1...workload.count).shuffled()
        func get(_ keys: ArraySlice<UInt64>, from engine: any Engine) async throws -> UInt64 {
            for key in keys {
                let size = consume(try await engine.get(key))
                require(size == workload.size, "\(kind.name) has \(size) bytes at key \(key)")
            }
            return UInt64(keys.count)
        }
        func scan(_ engine: any Engine) async throws -> UInt64 {
            let total = try await engine.scan()
            require(total == keys.count * workload.size, "\(kind.name) scanned \(total) bytes")
            return workload.count
        }
        try evict()
        return try await using(tuning: tuning) { engine in
            var figures: [Row: Double] = [:]
            // Further keys would mostly be in pages that the earlier ones have loaded.
            let cold = keys.prefix(min(200, keys.count / 4))
            let start = ContinuousClock.now
            figures[.coldGets] = rate(try await get(cold, from: engine), since: start)
            try loadIntoCache()
            _ = try await scan(engine)
            require(try await engine.get(keys[0]) == value, "\(kind.name) returned other bytes")
            figures[.cachedGets] = try await repeating { try await get(keys[...], from: engine) }
            figures[.scan] = try await repeating { try await scan(engine) }
            guard self.keys.areStrings, workload.count >= Keys.perPrefix else { return figures }
            let prefixes = self.keys.prefixes.shuffled()
            let listings = try await repeating {
                var listed = 0
                for prefix in prefixes { listed += try await engine.countKeys(prefix: prefix) }
                require(listed == keys.count, "\(kind.name) listed \(listed) keys")
                return UInt64(prefixes.count)
            }
            figures[.prefixScan] = 1000 / listings
            return figures
        }
    }

    /// Returns the milliseconds until the last value that a killed process wrote has been read,
    /// and that process's memory.
    private func measureReopening(_ value: [UInt8]) async throws -> [Row: Double] {
        let (child, output) = (Process(), Pipe())
        child.standardOutput = output
        child.executableURL = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath()
        child.arguments = [
            directory, "--killed", "--engines=\(kind.name)", "--sizes=\(workload.size)",
            "--keys=\(keys.areStrings ? "strings" : "numbers")",
        ]
        await withCheckedContinuation { (waiter: CheckedContinuation<Void, Never>) in
            child.terminationHandler = { _ in waiter.resume() }
            require((try? child.run()) != nil, "the writer cannot be started")
        }
        require(child.terminationStatus == SIGKILL, "the writer ended before its kill")
        let kilobytes = Double(
            String(
                decoding: output.fileHandleForReading.availableData.filter {
                    (48...57).contains($0)
                }, as: UTF8.self))
        let start = ContinuousClock.now
        return try await using { engine in
            let last = try await engine.get(workload.keysBeforeKill.upperBound - 1)
            let time = (.now - start) / .milliseconds(1)
            require(last == value, "\(kind.name) lost an acknowledged value")
            return [.reopening: time, .memory: (kilobytes ?? 0) / 1000]
        }
    }

    /// Plays the child process of the row on reopening.
    func writeAndDie() async throws {
        try await using { engine in
            try await workload.load(workload.makeValue(), at: workload.keysBeforeKill, into: engine)
            let status = try String(contentsOfFile: "/proc/self/status", encoding: .utf8)
            let line = status.split(separator: "\n").first { $0.hasPrefix("RssAnon") } ?? ""
            FileHandle.standardOutput.write(Data(line.utf8))
            kill(getpid(), SIGKILL)
        }
    }

    private func using<R>(tuning: Int = 0, _ body: (any Engine) async throws -> R) async throws -> R
    {
        let engine = try await kind.init(
            directory: directory, valueSize: workload.size, keys: keys, tuning: tuning)
        let result = try await body(engine)
        await engine.close()
        return result
    }

    private func repeating(_ pass: () async throws -> UInt64) async rethrows -> Double {
        let start = ContinuousClock.now
        var count: UInt64 = 0
        repeat { count += try await pass() } while .now - start < duration / 2
        return rate(count, since: start)
    }

    private func rate(_ count: UInt64, since start: ContinuousClock.Instant) -> Double {
        Double(count) / ((.now - start) / .seconds(1))
    }

    /// Leaves an empty directory, and no unwritten data that would slow the next row.
    private func empty() throws {
        try? FileManager.default.removeItem(atPath: directory)
        try FileManager.default.createDirectory(
            atPath: directory, withIntermediateDirectories: true)
        flush()
    }

    private func flush() {
        let folder = open(directory, O_RDONLY)
        require(syncfs(folder) == 0, "syncfs of \(directory) failed with errno \(errno)")
        close(folder)
    }

    private func evict() throws {
        flush()
        try forEachFile { posix_fadvise($0, 0, 0, POSIX_FADV_DONTNEED) }
    }

    /// Reads every file, so that all engines have their pages cached in the same way.
    private func loadIntoCache() throws {
        var buffer = [UInt8](repeating: 0, count: 1 << 20)
        try forEachFile { while read($0, &buffer, 1 << 20) > 0 {} }
    }

    private func allocatedBytes() throws -> Double {
        var status = stat()
        var blocks = 0
        try forEachFile { if fstat($0, &status) == 0 { blocks += status.st_blocks } }
        return Double(blocks * 512)
    }

    private func forEachFile(_ body: (Int32) -> Void) throws {
        // Closing a lock file would release the locks of an open engine.
        for name in try FileManager.default.contentsOfDirectory(atPath: directory)
        where !name.contains("lock") {
            let file = open("\(directory)/\(name)", O_RDONLY)
            body(file)
            close(file)
        }
    }
}
