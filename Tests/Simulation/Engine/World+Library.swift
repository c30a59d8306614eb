import Glibc
import Locks
import Model
import Platform

@testable import DiskSupport
@testable import Needles

/// Steps that go through the async calls of the embedded library.
extension World {
    /// Makes one call, and holds it to its promise: durable on return, and else whole or absent.
    func libraryStep(_ volume: Volume) throws {
        let keys = (0..<pick(1...8)).map { _ in NeedleKey(pick(1...11)) }
            .filter { !oracle.rotten.contains($0) }
        guard let key = keys.first else { return }
        switch pick(0...9) {
        case 0..<4: try commitBatch(keys, to: volume)
        case 4..<6: try putConditionally(key, to: volume)
        case 6..<9: try putStream(key, to: volume)
        default:
            try call(.librarySync) { try await volume.sync() }.get()
            oracle.settleAll()
        }
    }

    private func commitBatch(_ keys: [NeedleKey], to volume: Volume) throws {
        var batch = Volume.Batch()
        let changes = keys.map { (key: $0, version: chance(25) ? nil : libraryVersion()) }
        for (key, version) in changes {
            if let version {
                batch.put(
                    version.bytes, at: key, cookie: World.cookie(key),
                    metadata: .init(name: version.name))
            } else {
                batch.removeValue(at: key, cookie: World.cookie(key))
            }
        }
        let isFull = chance(5)
        if isFull { disk.state.withLock { $0.failNextWrite = ENOSPC } }
        let result = call(.libraryBatch) { [batch] in try await volume.commit(batch) }
        disk.state.withLock { $0.failNextWrite = nil }
        if isFull, !disk.isCut, case .failure(NeedleError.diskFull) = result {
            coverage.libraryEvents["batch on a full disk", default: 0] += 1
            return try checkEverything(afterCut: false)
        }
        try settle(changes, result, as: "batch")
    }

    private func putConditionally(_ key: NeedleKey, to volume: Volume) throws {
        let version = libraryVersion()
        let current = oracle.visible(key)?.bytes
        let guess = chance(50) ? current : chance(50) ? nil : libraryVersion().bytes
        let result = call(.conditionalPut) {
            try await volume.put(
                version.bytes, at: key, cookie: World.cookie(key),
                metadata: .init(name: version.name), if: guess.map { .equal(to: $0) } ?? .absent)
        }
        if guess == current { return try settle([(key, version)], result, as: "conditional put") }
        guard case .failure(let error) = result else {
            throw Violation("needle \(key) was written although its condition was false")
        }
        guard case NeedleError.conditionFailed = error else { throw error }
        coverage.libraryEvents["false condition", default: 0] += 1
    }

    private func putStream(_ key: NeedleKey, to volume: Volume) throws {
        let version = libraryVersion()
        let (pieces, source) = AsyncStream<ArraySlice<UInt8>>.makeStream()
        var rest = version.bytes[...]
        while !rest.isEmpty {
            let length = pick(1...600)
            source.yield(rest.prefix(length))
            rest = rest.dropFirst(length)
        }
        source.finish()
        let result = call(.streamedPut) {
            try await volume.put(
                contentsOf: pieces, at: key, cookie: World.cookie(key),
                metadata: .init(name: version.name))
        }
        let isSpooled = version.size >= World.pieceBytes
        try settle([(key, version)], result, as: isSpooled ? "spooled stream" : "short stream")
    }

    private func libraryVersion() -> Version {
        let any = version()
        return Version(
            seed: any.seed, size: any.size, name: any.size > 0 ? any.name : nil, pairs: nil)
    }

    private func settle(
        _ changes: [(key: NeedleKey, version: Version?)], _ result: Result<Void, any Error>,
        as name: String
    ) throws {
        tell("\(name) of \(changes) -> \(result)")
        if case .failure(let error) = result {
            for (key, version) in changes { oracle.leaveOpen(key, version) }
            coverage.libraryEvents["cut \(name)", default: 0] += 1
            throw error
        }
        for (key, version) in changes { oracle.acknowledge(key, version, settles: false) }
        if mode == .always { oracle.settleAll() }
        coverage.libraryEvents[name, default: 0] += 1
        if disk.isCut { throw DiskError(call: name, path: "", code: ENXIO) }
    }

    /// Runs an async call to its end on this thread, which keeps the run deterministic.
    private func call(
        _ phase: Phase, _ body: @escaping @Sendable () async throws -> Void
    ) -> Result<Void, any Error> {
        let executor = SteppedExecutor()
        let outcome = Shared<Result<Void, any Error>?>(nil)
        Task.detached(executorPreference: executor) {
            do {
                try await body()
                outcome.value = .success(())
            } catch {
                outcome.value = .failure(error)
            }
        }
        during(phase) { executor.runAll() }
        return outcome.value ?? .failure(Violation("a call in \(phase) was not answered"))
    }
}

/// Runs the jobs of a task only when it is told to.
private final class SteppedExecutor: TaskExecutor {
    private let jobs = Mutex<[UnownedJob]>([])

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        jobs.withLock { $0.append(job) }
    }

    func runAll() {
        while let job = jobs.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) {
            unsafe job.runSynchronously(on: asUnownedTaskExecutor())
        }
    }
}
