import Bytes
import CImages
import Glibc
import Platform
import Synchronization

/// The server's handle on an image worker process, which is killed when the handle is released.
///
/// One task uses it at a time. Its methods block, and each pipe transfer is limited by `timeout`.
final class WorkerProcess: Sendable {
    private let pid: pid_t
    private let input: Pipe
    private let output: Pipe
    private let timeout: Duration
    private let tasks = Atomic(0)

    init(program: String, timeout: Duration) throws(ImageFailure) {
        var input: CInt = -1
        var output: CInt = -1
        let pid = unsafe weed_worker_spawn(program, ImageWorker.argument, &input, &output)
        guard pid > 0 else {
            let reason = unsafe String(cString: strerror(errno))
            throw ImageFailure(.crashed, "cannot start a worker from \(program): \(reason)")
        }
        self.pid = pid
        self.input = Pipe(descriptor: input)
        self.output = Pipe(descriptor: output)
        self.timeout = timeout
    }

    deinit {
        kill(pid, SIGKILL)
        close(input.descriptor)
        close(output.descriptor)
        let reap = { @Sendable [pid] in _ = waitpid(pid, nil, 0) }
        SystemThread.offload(name: "image-exit", reap)
    }

    /// The number of tasks that the worker has started.
    var taskCount: Int { tasks.load(ordering: .relaxed) }

    /// Sends a task to the worker, and waits until the worker is ready to receive the image.
    func begin(_ request: WorkerRequest) throws(ImageFailure) {
        tasks.add(1, ordering: .relaxed)
        try send(request.encoded)
        let (status, payload) = try reply()
        guard status == .ready else { throw failure(status, payload) }
    }

    /// Writes bytes to the worker's input.
    func send(_ bytes: ByteBuffer) throws(ImageFailure) {
        do {
            try input.write(bytes, until: .now + timeout)
        } catch {
            throw failure(error)
        }
    }

    /// Waits for the result; throws if the worker cannot be used again.
    func outcome(of request: WorkerRequest) throws(ImageFailure) -> ImageOutcome {
        let (status, payload) = try reply()
        switch status {
        case .changed:
            let task = request.encoded
            let checksum = CRC32C.checksum(
                payload.readableBytesSpan, continuing: CRC32C.checksum(task.readableBytesSpan))
            return .changed(EncodedImage(bytes: payload, checksum: checksum))
        case .unchanged: return .unchanged
        case .invalid, .tooLarge: return .failed(failure(status, payload))
        case .ready, .unavailable, .unconfined: throw failure(status, payload)
        }
    }

    /// Reads the worker's next reply: its status and its payload.
    private func reply() throws(ImageFailure) -> (WorkerReply.Status, ByteBuffer) {
        let deadline = ContinuousClock.now + timeout
        do {
            if let reply = WorkerReply(try output.read(WorkerReply.size, until: deadline)) {
                return (reply.status, try output.read(reply.length, until: deadline))
            }
        } catch {
            throw failure(error)
        }
        throw ImageFailure(.crashed, "worker \(pid) sent a malformed reply")
    }

    /// Returns the failure that a reply reports, or that an unexpected reply amounts to.
    private func failure(_ status: WorkerReply.Status, _ payload: ByteBuffer) -> ImageFailure {
        // Sanitize the message, because decoders may quote bytes from the file.
        let printable = payload.readableBytesView.map { (0x20..<0x7f).contains($0) ? $0 : 0x20 }
        let text = String(decoding: printable, as: UTF8.self).split(separator: " ")
            .joined(separator: " ")
        switch status {
        case .invalid: return ImageFailure(.invalid, text)
        case .tooLarge: return ImageFailure(.tooLarge, text)
        case .unavailable: return ImageFailure(.unavailable, text)
        case .unconfined: return ImageFailure(.crashed, "a worker cannot set its limits: \(text)")
        case .ready, .changed, .unchanged:
            return ImageFailure(.crashed, "worker \(pid) replied out of turn")
        }
    }

    /// Kills the worker after a failed transfer, and returns a failure that says what became of it.
    private func failure(_ error: Pipe.Failure) -> ImageFailure {
        kill(pid, SIGKILL)
        guard error == .closed else {
            return ImageFailure(.timeout, "worker \(pid) was killed after \(timeout)")
        }
        let status = weed_worker_exit_status(pid)
        let how = status < 0 ? "signal \(-status)" : "exit code \(status)"
        return ImageFailure(.crashed, "worker \(pid) ended with \(how)")
    }
}
