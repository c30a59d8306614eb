import Bytes
import HTTPClient
import Model
import Sockets

/// Runs one event loop's share of the benchmark's connections, and is confined to that loop.
final class BenchmarkWorkers {
    private let plan: BenchmarkPlan
    private let kind: PhaseKind
    private let progress: PhaseProgress
    private let files: [WrittenFile]
    private let http: HTTPClient
    private let loop: Loop
    private let done: (WorkerResult) -> Void
    private var result = WorkerResult()
    private var running = 0
    private var failuresInARow = 0
    private var random: UInt64
    /// The cached volume locations, used unless each request needs an access token from the master.
    private var locations: [Lookup: PeerAddress] = [:]

    private struct Lookup: Hashable {
        let volume: VolumeID
        let isForReading: Bool
    }

    /// The number of consecutive failures that aborts the benchmark.
    static let failureLimit = 200
    /// The maximum number of attempts per assign, 100 ms apart.
    static let assignAttempts = 100
    /// The maximum number of error messages to print.
    static let messageLimit = 5

    init(
        plan: BenchmarkPlan, kind: PhaseKind, progress: PhaseProgress, files: [WrittenFile],
        http: HTTPClient, loop: Loop, done: @escaping (WorkerResult) -> Void
    ) {
        self.plan = plan
        self.kind = kind
        self.progress = progress
        self.files = files
        self.http = http
        self.loop = loop
        self.done = done
        random = plan.seed &+ UInt64(truncatingIfNeeded: ObjectIdentifier(loop).hashValue)
    }

    /// Starts `count` workers with one request in flight each, and calls `done` when all finish.
    func run(_ count: Int) {
        running = count
        for _ in 0..<count { next() }
    }

    private func next() {
        guard let number = progress.take() else {
            running -= 1
            if running == 0 { done(result) }
            return
        }
        let began = ContinuousClock.now
        let done: (Result<Int, BenchmarkError>) -> Void = { [self] outcome in
            record(outcome, since: began)
            next()
        }
        switch kind {
        case .write: write(done)
        case .read: read(files[pick()].id, done)
        case .delete: delete(files[number].id, done)
        }
    }

    private func pick() -> Int {
        let word = Payload.next(&random)
        return Int(truncatingIfNeeded: word.multipliedFullWidth(by: UInt64(files.count)).high)
    }

    private func record(
        _ outcome: Result<Int, BenchmarkError>, since began: ContinuousClock.Instant
    ) {
        let microseconds = (ContinuousClock.now - began) / .microseconds(1)
        switch outcome {
        case .success(let bytes):
            progress.completed(ok: true)
            failuresInARow = 0
            result.bytes += bytes
            result.latencies.record(UInt64(max(1, microseconds)))
        case .failure(let error):
            progress.completed(ok: false)
            failuresInARow += 1
            if result.messages.count < BenchmarkWorkers.messageLimit {
                result.messages.append(error.description)
            }
            if failuresInARow >= BenchmarkWorkers.failureLimit { progress.stop() }
        }
    }

    // MARK: - The three kinds of request

    private func write(
        attempt: Int = 1, _ done: @escaping (Result<Int, BenchmarkError>) -> Void
    ) {
        let master = plan.currentMaster
        send(to: master, Requests.get(plan.assignTarget, master)) { [self] response in
            do throws(BenchmarkError) {
                if case .failure = response, let choice = plan.choice,
                    attempt < BenchmarkWorkers.assignAttempts
                {
                    choice.failed(master)
                    return later { self.write(attempt: attempt + 1, done) }
                }
                if try response.get().status == 503, attempt < BenchmarkWorkers.assignAttempts {
                    return later { self.write(attempt: attempt + 1, done) }
                }
                let (file, endpoint) = try Responses.assigned(response.get())
                let token = try response.get().head.header("authorization")
                let request = Requests.upload(file, to: endpoint, plan, token: token)
                send(to: endpoint, request) { [self] response in
                    done(
                        Result { () throws(BenchmarkError) -> Int in
                            try Responses.expect([200, 201], response.get(), "upload of \(file)")
                            result.files.append(WrittenFile(id: file))
                            return plan.size
                        })
                }
            } catch {
                done(.failure(error))
            }
        }
    }

    /// Runs `body` after the pause between two attempts of an assign.
    private func later(_ body: @escaping () -> Void) {
        _ = loop.after(.milliseconds(100), body)
    }

    private func send(
        to server: PeerAddress, _ request: ByteBuffer,
        _ then: @escaping (Result<ClientResponse, BenchmarkError>) -> Void
    ) {
        http.send(ClientRequest(address: server.http, head: request), on: loop) {
            then($0.mapError { .request($0) })
        }
    }

    private func read(
        _ file: FileID, _ done: @escaping (Result<Int, BenchmarkError>) -> Void
    ) {
        send(file, isForReading: true) { [self] response in
            done(
                Result { () throws(BenchmarkError) -> Int in
                    let response = try response.get()
                    try Responses.expect([200], response, "read of \(file)")
                    try check(response.body, file)
                    return response.body.readableBytes
                })
        }
    }

    private func check(_ body: ByteBuffer, _ file: FileID) throws(BenchmarkError) {
        guard
            let offset = Payload.firstDifference(
                in: body, size: plan.size, of: file, seed: plan.seed)
        else { return }
        throw .badResponse(
            "read of \(file): \(body.readableBytes) bytes differ from the \(plan.size) written, first "
                + "at offset \(offset) (were -size and -seed the same when it was written?)")
    }

    private func delete(
        _ file: FileID, _ done: @escaping (Result<Int, BenchmarkError>) -> Void
    ) {
        send(file, isForReading: false) { [self] response in
            do throws(BenchmarkError) {
                try Responses.expect([202], response.get(), "delete of \(file)")
            } catch {
                return done(.failure(error))
            }
            send(file, isForReading: true) { response in
                done(
                    Result { () throws(BenchmarkError) -> Int in
                        try Responses.expect([404], response.get(), "deleted \(file)")
                        return 0
                    })
            }
        }
    }

    /// Reads or deletes a file, after a volume lookup unless the location is cached.
    private func send(
        _ file: FileID, isForReading: Bool,
        _ then: @escaping (Result<ClientResponse, BenchmarkError>) -> Void
    ) {
        func request(_ server: PeerAddress, token: String?) -> ByteBuffer {
            isForReading
                ? Requests.get("/\(file)", server, token: token)
                : Requests.delete("/\(file)", server, token: token)
        }
        let lookup = Lookup(volume: file.volume, isForReading: isForReading)
        if let known = locations[lookup] {
            return send(to: known, request(known, token: nil), then)
        }
        let master = plan.currentMaster
        let target = "/dir/lookup?fileId=\(file)" + (isForReading ? "&read=yes" : "")
        send(to: master, Requests.get(target, master)) { [self] response in
            if case .failure = response { plan.choice?.failed(master) }
            do throws(BenchmarkError) {
                let server = try Responses.location(response.get(), file.volume)
                let token = try response.get().head.header("authorization")
                if token == nil { locations[lookup] = server }
                send(to: server, request(server, token: token), then)
            } catch {
                then(.failure(error))
            }
        }
    }
}

/// The measurements of one event loop's connections.
struct WorkerResult: Sendable {
    /// The latencies of successful requests, in microseconds.
    var latencies = Histogram()
    /// The number of payload bytes transferred.
    var bytes = 0
    /// The files that were written.
    var files: [WrittenFile] = []
    /// The messages of the first few failures.
    var messages: [String] = []
}
