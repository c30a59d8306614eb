import Bytes
import CImages
import Glibc

/// The main loop of a worker process.
///
/// Decoders run in a process of their own because a thread cannot contain a crash, a runaway
/// allocation or a hang.
package enum ImageWorker {
    /// The only argument that a worker is started with.
    package static let argument = "image-worker"

    private static let input = Pipe(descriptor: STDIN_FILENO)
    private static let output = Pipe(descriptor: STDOUT_FILENO)

    /// Runs the tasks that arrive on standard input until that is closed; returns the exit code.
    package static func run() -> CInt {
        let refusal = prepare()
        do {
            while let request = WorkerRequest(try input.read(WorkerRequest.size, until: nil)) {
                if let refusal {
                    try reply(refusal.status, refusal.reason)
                    break
                }
                guard let source = VipsBlob(length: request.length) else { break }
                try reply(.ready)
                try unsafe input.fill(source.bytes, until: nil)
                try perform(request.task, on: source)
            }
            return 1
        } catch {
            return 0
        }
    }

    /// Sets the resource limits and loads libvips; returns the error, or `nil` on success.
    private static func prepare() -> (status: WorkerReply.Status, reason: String)? {
        guard weed_worker_confine(ImageLimits.workerBytes) == 0 else {
            return (.unconfined, unsafe String(cString: strerror(errno)))
        }
        guard let problem = unsafe weed_vips_load() else { return nil }
        return (.unavailable, unsafe String(cString: problem))
    }

    private static func perform(_ task: ImageTask, on source: VipsBlob) throws(Pipe.Failure) {
        let result: VipsBlob?
        do {
            result = try Pipeline(source).run(task)
        } catch {
            return try reply(error.kind == .tooLarge ? .tooLarge : .invalid, error.reason)
        }
        guard let result else { return try reply(.unchanged) }
        let length = unsafe result.bytes.count
        let limit = ImageLimits.resultBytes
        guard length <= limit else {
            return try reply(.tooLarge, "the result has \(length) bytes; the limit is \(limit)")
        }
        try output.write(WorkerReply(status: .changed, length: length).encoded, until: nil)
        try unsafe output.write(UnsafeRawBufferPointer(result.bytes), until: nil)
        withExtendedLifetime(result) {}
    }

    private static func reply(_ status: WorkerReply.Status, _ text: String = "") throws(Pipe
        .Failure)
    {
        let message = text.utf8.prefix(WorkerReply.messageBytes)
        var bytes = WorkerReply(status: status, length: message.count).encoded
        bytes.writeBytes(message)
        try output.write(bytes, until: nil)
    }
}
