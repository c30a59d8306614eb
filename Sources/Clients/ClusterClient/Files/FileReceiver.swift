import Bytes
import HTTPClient
import Sockets

/// Streams a response body to a file, pausing the connection while the disk is busy.
///
/// Confined to its event loop.
final class FileReceiver: ResponseReceiver {
    /// The request in progress, set once it has been sent.
    weak var call: ClientCall?
    private let file: TargetFile
    private let loop: Loop
    /// The completion handler, which is `nil` once it has been called.
    private var then: ((Result<ClientResponse, any Error>) -> Void)?
    private var head: ResponseHead?
    /// The start of the body of an error response.
    private var text = ByteBuffer()
    /// The pieces that have yet to be written.
    private var waiting: [ByteBuffer] = []
    private var isWriting = false
    private var hasEnded = false
    private var failure: ClientError?
    /// Whether the response carries the file, and not an error.
    private var isContent: Bool { head?.status == 200 || head?.status == 206 }

    /// The number of bytes after which the rest of an error response is discarded.
    private static let textLimit = 4096

    /// Creates a receiver that calls `then` once the body has been written to `file`.
    init(
        _ file: TargetFile, on loop: Loop,
        then: @escaping (Result<ClientResponse, any Error>) -> Void
    ) {
        self.file = file
        self.loop = loop
        self.then = then
    }

    func begin(_ head: ResponseHead) {
        self.head = head
        guard isContent else { return }
        do {
            try file.begin(head)
        } catch {
            call?.cancel()
            finish(.failure(error))
        }
    }

    func receive(_ piece: ByteBuffer) {
        guard isContent else {
            if text.readableBytes < FileReceiver.textLimit { text.writeImmutableBuffer(piece) }
            return
        }
        waiting.append(piece)
        call?.pause()
        write()
    }

    func end() {
        hasEnded = true
        write()
    }

    func failed(_ error: ClientError) {
        // The next attempt continues at the file's end, so every write must have returned first.
        failure = error
        write()
    }

    /// Writes the next waiting piece; once none is left, it resumes the connection or finishes.
    private func write() {
        guard !isWriting, then != nil else { return }
        guard !waiting.isEmpty else {
            if let failure { return finish(.failure(failure)) }
            call?.resume()
            if hasEnded, let head { finish(.success(ClientResponse(head: head, body: text))) }
            return
        }
        let piece = waiting.removeFirst()
        isWriting = true
        loop.run({ [file] in try file.append(piece) }, on: FileThreads.pool) { [self] result in
            isWriting = false
            switch result {
            case .success: write()
            case .failure(let error):
                call?.cancel()
                finish(.failure(error))
            }
        }
    }

    private func finish(_ result: Result<ClientResponse, any Error>) {
        let then = then
        self.then = nil
        then?(result)
    }
}
