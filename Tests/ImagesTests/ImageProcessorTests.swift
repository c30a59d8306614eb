import Bytes
import Glibc
import Log
import Model
import Locks
import TestSupport
import Testing

@testable import Images

/// A processor with one fake worker; the real one is tested by `Tests/System/clients/images.py`.
private final class Bench: Sendable {
    final class Recorder: Sendable {
        let lines = Mutex<[String]>([])
        let reads = Atomic(0)
        /// Reads that wait for ``Bench/release()``; `nil` while they are answered at once.
        let held = Mutex<[@Sendable () -> Void]?>(nil)
    }

    let processor: ImageProcessor
    let recorder = Recorder()

    init(
        program: String = Repository.fixtures + "/images/fake-worker",
        _ change: (inout ImageLimits) -> Void = { _ in }
    ) {
        var limits = ImageLimits()
        limits.workerTimeout = .seconds(120)
        limits.queueTimeout = .seconds(120)
        change(&limits)
        let logger = Logger { [recorder] line in recorder.lines.withLock { $0.append(line) } }
        processor = ImageProcessor(workers: 1, program: program, limits: limits, logger: logger)
    }

    var reads: Int { recorder.reads.load(ordering: .relaxed) }

    func hold() { recorder.held.withLock { $0 = [] } }

    func release() { for read in recorder.held.withLock({ $0.take() }) ?? [] { read() } }

    /// Submits a source that tells the fake worker what to do; "lost" cannot be read.
    func submit(
        _ word: String, checksum: UInt32? = nil, isChunked: Bool = false, length: UInt64 = 4,
        caller: ImageCaller = ImageCaller()
    ) throws -> AsyncStream<ImageOutcome> {
        let source = ImageSource(name: word, length: length) { [recorder] _, deliver in
            recorder.reads.add(1, ordering: .relaxed)
            let read = { @Sendable in
                deliver(
                    word == "lost" ? .failure(CancellationError()) : .success(.init(string: word)))
            }
            if recorder.held.withLock({ $0?.append(read) }) == nil { read() }
        }
        let file = try FileID("3,01637037d6")
        let version = checksum.map {
            ImageVersion(file: file, checksum: $0, writtenAt: 0, isChunked: isChunked)
        }
        let (stream, outcomes) = AsyncStream.makeStream(of: ImageOutcome.self)
        processor.submit(.fixOrientation, source: source, version: version, for: caller) {
            outcomes.yield($0)
        }
        return stream
    }

    func run(_ word: String, checksum: UInt32? = nil, isChunked: Bool = false) async throws
        -> String
    {
        await (try submit(word, checksum: checksum, isChunked: isChunked)).label
    }

    /// The process id of the worker.
    func worker() async throws -> pid_t {
        var pid: pid_t?
        if case .changed(let image)? = await (try submit("name")).outcome {
            pid = pid_t(
                String(decoding: image.bytes.readableBytesView, as: UTF8.self).drop { $0 == " " })
        }
        return try #require(pid)
    }
}

extension AsyncStream<ImageOutcome> {
    fileprivate var outcome: ImageOutcome? { get async { await first { _ in true } } }
    fileprivate var label: String { get async { await outcome?.label ?? "none" } }
}

@Suite struct ImageProcessorTests {
    @Test("results and failures are cached by version; read errors are not")
    func caching() async throws {
        let bench = Bench()
        for _ in 0..<2 {
            #expect(try await bench.run("name", checksum: 1) == "changed")
            #expect(try await bench.run("same", checksum: 2) == "unchanged")
            #expect(try await bench.run("fail", checksum: 3) == "invalid")
            #expect(try await bench.run("lost", checksum: 4) == "unreadable")
        }
        #expect(bench.reads == 5)
        let lines = bench.recorder.lines.withLock { $0 }
        #expect(lines.count == 1)
        #expect(lines.first?.split(separator: " ").suffix(3).first == "unchanged:")
    }

    @Test("failures and results of chunked files expire")
    func expiry() async throws {
        let bench = Bench { $0.shortLifetime = .zero }
        for _ in 0..<2 {
            _ = try await bench.run("name", checksum: 1)
            _ = try await bench.run("name", checksum: 2, isChunked: true)
            _ = try await bench.run("fail", checksum: 3)
        }
        #expect(bench.reads == 5)
    }

    @Test("equal requests share a run, and those beyond the limits are refused")
    func queueing() async throws {
        let bench = Bench {
            $0.queuedTasks = 1
            $0.mergedRequests = 2
        }
        bench.hold()
        let streams = try [1, 1, 1, 2, 3].map { try bench.submit("same", checksum: $0) }
        bench.release()
        var labels: [String] = []
        for stream in streams { labels.append(await stream.label) }
        #expect(labels == ["unchanged", "unchanged", "busy", "unchanged", "busy"])
        #expect(bench.reads == 2)
    }

    @Test("a task does not wait for ever for a worker")
    func queueTimeout() async throws {
        let bench = Bench { $0.queueTimeout = .milliseconds(10) }
        bench.hold()
        let first = try bench.submit("same")
        #expect(try await bench.run("name") == "busy")
        bench.release()
        #expect(await first.label == "unchanged")
    }

    @Test("a worker does not wait for ever for a source")
    func sourceTimeout() async throws {
        let bench = Bench { $0.sourceTimeout = .milliseconds(10) }
        bench.hold()
        #expect(try await bench.run("same") == "busy")
    }

    @Test("a queued task is dropped once its caller has left, but one that starts at once is not")
    func abandonment() async throws {
        let bench = Bench()
        bench.hold()
        let gone = ImageCaller { true }
        let streams = try [gone, gone, ImageCaller()].map { try bench.submit("same", caller: $0) }
        bench.release()
        var labels: [String] = []
        for stream in streams { labels.append(await stream.label) }
        #expect(labels == ["unchanged", "busy", "unchanged"])
        #expect(bench.reads == 2)
    }

    @Test("a worker that ends or breaks the protocol is replaced", arguments: ["exit", "lies"])
    func crash(word: String) async throws {
        let bench = Bench()
        let before = try await bench.worker()
        #expect(try await bench.run(word) == "crashed")
        #expect(try await bench.worker() != before)
    }

    @Test("a worker that hangs is killed")
    func hang() async throws {
        let bench = Bench { $0.workerTimeout = .milliseconds(300) }
        #expect(try await bench.run("hang") == "timeout")
    }

    @Test("a worker that was killed while idle fails no task")
    func killedWhileIdle() async throws {
        let bench = Bench()
        let before = try await bench.worker()
        kill(before, SIGKILL)
        #expect(try await bench.worker() != before)
    }

    @Test("a worker serves a limited number of tasks")
    func replacement() async throws {
        let bench = Bench { $0.tasksPerWorker = 2 }
        let first = try await bench.worker()
        #expect(try await bench.worker() == first)
        #expect(try await bench.worker() != first)
    }

    @Test("a program that cannot start and a source that is too long are failures")
    func refusals() async throws {
        let bench = Bench(program: "/nonexistent")
        #expect(try await bench.run("name") == "crashed")
        #expect(await (try bench.submit("name", length: 1 << 40)).label == "too_large")
        #expect(bench.reads == 0)
    }

    @Test("no task starts while large results are still in use")
    func liveResults() async throws {
        let bench = Bench { $0.liveResultBytes = 1 << 20 }
        var held = await (try bench.submit("huge")).outcome
        #expect(try await bench.run("same") == "busy")
        #expect(held.take()?.label == "changed")
        // The thread that read the result may not have dropped it yet.
        var label = try await bench.run("same")
        for _ in 0..<3000 where label == "busy" {
            try await Task.sleep(for: .milliseconds(10))
            label = try await bench.run("same")
        }
        #expect(label == "unchanged")
    }
}
