import ClusterClient
import CommandSupport
import Dispatch
import HTTPClient
import Model
import Sockets
import Locks

/// The measurements of one benchmark phase: writing, reading or deleting.
struct PhaseResult: Sendable {
    var kind: PhaseKind
    /// The number of completed requests, including failures.
    var completed: Int
    var failed: Int
    /// The duration of the phase.
    var seconds: Double
    /// The merged measurements of all event loops.
    var measured: WorkerResult

    /// The files that the phase wrote.
    var files: [WrittenFile] { measured.files }
}

/// Runs the phases of a benchmark, one after the other.
struct BenchmarkRunner {
    let plan: BenchmarkPlan
    let http: HTTPClient
    let loops: Loops
    /// The number of concurrent connections.
    let concurrency: Int

    /// Checks that a master responds, so that a wrong address fails once instead of per request.
    func checkMaster() throws(CommandFailure) {
        var failure: (any Error)?
        var tried: [PeerAddress] = []
        while !tried.contains(plan.currentMaster) {
            let master = plan.currentMaster
            do {
                return try ask(master)
            } catch {
                failure = error
            }
            tried.append(master)
            plan.choice?.failed(master)
        }
        let names = tried.map(\.http).joined(separator: ", ")
        throw CommandFailure(
            "the master at \(names) is not responding: \(failure.map { "\($0)" } ?? ""); start "
                + "one with `weed server -ip=127.0.0.1` or set -master=<host:port>")
    }

    private func ask(_ master: PeerAddress) throws {
        let loop = loops.next()
        let http = http
        let done = DispatchSemaphore(value: 0)
        let outcome = Mutex<ClientError?>(nil)
        loop.execute {
            let request = ClientRequest(
                address: master.http, head: Requests.get("/cluster/status", master))
            http.send(request, on: loop) { response in
                if case .failure(let error) = response { outcome.withLock { $0 = error } }
                done.signal()
            }
        }
        done.wait()
        if let error = outcome.withLock({ $0 }) { throw BenchmarkError.request(error) }
    }

    /// Runs one phase of `total` requests, and waits for the last response.
    ///
    /// `files` are the files to read or delete. If the phase aborts and `list` is a path, the ids
    /// of the acknowledged uploads are saved there for later verification.
    func run(
        _ kind: PhaseKind, total: Int, files: [WrittenFile], list: String = ""
    ) throws(CommandFailure) -> PhaseResult {
        let progress = PhaseProgress(total: total)
        let began = ContinuousClock.now
        let plan = plan
        let http = http
        let parts = Mutex<[WorkerResult]>([])
        let running = DispatchGroup()
        for (index, loop) in loops.all.enumerated() {
            let more = index < concurrency % loops.all.count ? 1 : 0
            let workers = concurrency / loops.all.count + more
            guard workers > 0 else { continue }
            running.enter()
            loop.execute {
                BenchmarkWorkers(
                    plan: plan, kind: kind, progress: progress, files: files, http: http, loop: loop
                ) { result in
                    parts.withLock { $0.append(result) }
                    running.leave()
                }.run(workers)
            }
        }
        let bar = ProgressBar(kind.rawValue, total: UInt64(total), unit: .items("files"))
        while running.wait(timeout: .now() + .milliseconds(100)) == .timedOut {
            bar.update(done: UInt64(progress.done), total: UInt64(total))
            if progress.failed > 0 { bar.note("\(progress.failed) failed") }
        }
        bar.finish()
        let took = ContinuousClock.now - began
        return try merge(kind, progress, parts.withLock { $0 }, took, list)
    }

    private func merge(
        _ kind: PhaseKind, _ progress: PhaseProgress, _ parts: [WorkerResult], _ took: Duration,
        _ list: String
    ) throws(CommandFailure) -> PhaseResult {
        var merged = WorkerResult()
        for part in parts {
            merged.latencies.add(part.latencies)
            merged.bytes += part.bytes
            merged.files += part.files
            merged.messages += part.messages
        }
        for message in merged.messages.prefix(BenchmarkWorkers.messageLimit) {
            Terminal.error("weed: \(kind.rawValue): \(message)")
        }
        guard !progress.wasStopped else {
            if !list.isEmpty { try FileList.write(merged.files, to: list) }
            throw CommandFailure(
                "\(kind.rawValue) aborted after \(progress.done) of \(progress.total) requests: "
                    + "\(progress.failed) failed")
        }
        var failed = progress.failed
        if kind == .write {
            let twice = merged.files.count - Set(merged.files).count
            if twice > 0 { Terminal.error("weed: write: \(twice) file ids were assigned twice") }
            failed += twice
        }
        return PhaseResult(
            kind: kind, completed: progress.done, failed: failed, seconds: took / .seconds(1),
            measured: merged)
    }
}
