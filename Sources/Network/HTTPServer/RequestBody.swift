public import Bytes

/// Receives a streamed request body, on the event loop.
///
/// The last call is either `end()` or `failed(_:)`. If the handler responds before the body is
/// complete, the rest is discarded and neither is called.
public protocol BodySink: AnyObject {
    /// Called with the next non-empty piece of the body.
    ///
    /// Call `exchange.pauseReading()` here to apply back-pressure.
    func receive(_ piece: ByteBuffer)
    /// The body is complete.
    func end()
    /// Called if the body cannot be completed; respond only if `error.canRespond` is true.
    func failed(_ error: BodyError)
}

/// Why a request body did not arrive whole.
public enum BodyError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The body exceeds the limit.
    ///
    /// A bounded amount of the rest is discarded, so that a response can be sent.
    case tooLarge(limit: UInt64)
    /// The connection closed before the end.
    case disconnected
    /// No data arrived within the stall timeout.
    case timedOut
    /// The chunked coding is invalid, or the request handler asked for the body twice.
    case malformed(String)

    /// Whether a response can still be sent.
    public var canRespond: Bool {
        switch self {
        case .tooLarge, .timedOut, .malformed: true
        case .disconnected: false
        }
    }

    /// The status of the error response: 413, 408 or 400.
    public var status: HTTPStatus {
        switch self {
        case .tooLarge: 413
        case .timedOut: 408
        case .malformed, .disconnected: 400
        }
    }

    /// The error message.
    public var description: String {
        switch self {
        case .tooLarge(let limit): "request body larger than \(limit) bytes"
        case .disconnected: "connection closed before the request body was complete"
        case .timedOut: "request body stalled"
        case .malformed(let reason): "malformed request body: \(reason)"
        }
    }
}

/// How the end of a request body is determined.
enum BodyFraming {
    /// The body is absent or has been fully received.
    case complete
    /// The given number of bytes remain.
    case length(UInt64)
    /// The body uses the chunked transfer coding.
    case chunked(ChunkedDecoder)

    var isComplete: Bool {
        if case .complete = self { true } else { false }
    }
}

/// The destination of a request body.
enum BodyReader {
    /// The handler has not requested the body yet.
    case waiting
    /// The body is collected in one buffer.
    case collect(BodyCollection)
    /// The body is streamed to a sink.
    case stream(any BodySink)
    /// The body is discarded.
    case discard
    /// Reading has failed, and no more of the body is processed.
    case failed
}

/// How a body is collected in one buffer.
struct BodyCollection {
    /// Bytes left free in front of the body.
    var headroom = 0
    /// Bytes left free after the body.
    var tailroom = 0
    /// Called as data arrives, with the buffer and the number of new bytes at its end.
    var onPiece: ((ByteBuffer, Int) -> Void)?
    /// Returns the sink that takes over, in place of `completion`, if the body arrives slowly.
    var whenSlow: (() -> any BodySink)?
    var completion: (consuming Result<ByteBuffer, BodyError>) -> Void

    /// Allocates a buffer for `count` body bytes plus headroom and tailroom.
    func makeBuffer(_ count: Int) -> ByteBuffer {
        var buffer = ByteBuffer(capacity: headroom + count + tailroom)
        buffer.moveWriterIndex(to: headroom)
        buffer.moveReaderIndex(to: headroom)
        return buffer
    }
}

extension BodyReader {
    func finish(_ body: consuming ByteBuffer) {
        switch self {
        case .collect(let collection): collection.completion(.success(body))
        case .stream(let sink): sink.end()
        case .waiting, .discard, .failed: break
        }
    }

    func fail(_ error: BodyError) {
        switch self {
        case .collect(let collection): collection.completion(.failure(error))
        case .stream(let sink): sink.failed(error)
        case .waiting, .discard, .failed: break
        }
    }
}
