public import Bytes
public import Sockets

/// The body of a response.
public enum ResponseBody {
    /// An empty body, with `Content-Length: 0`.
    case empty
    /// Bytes in memory; a small body is sent in the same write as the headers.
    case bytes(ByteBuffer)
    /// A `Content-Length` without a body, for responses to HEAD.
    case omitted(length: UInt64)
    /// Nothing is sent and no length is announced (304, 204).
    case none
    /// A body that is pulled from `source`, each piece after the previous one has been sent.
    ///
    /// If `length` is `nil`, HTTP/1.1 uses chunks, and HTTP/1.0 closes the connection at the end.
    case stream(length: UInt64?, source: any BodySource)
    /// A file range, sent without a copy in user space where possible.
    ///
    /// A page cache miss blocks the event loop, so prefetch the range or use `slices`.
    case file(FileSlice)
    /// File ranges that are pulled from `source`, each after the previous one has been sent.
    case slices(length: UInt64, source: any FileSource)

    /// The length in bytes, or `nil` if it is not known in advance.
    var length: UInt64? {
        switch self {
        case .empty, .none: 0
        case .bytes(let bytes): UInt64(bytes.readableBytes)
        case .omitted(let length): length
        case .stream(let length, _): length
        case .file(let slice): UInt64(slice.length)
        case .slices(let length, _): length
        }
    }

    /// Releases the source of a body that will not be sent.
    func discard() {
        switch self {
        case .empty, .bytes, .omitted, .none, .file: break
        case .stream(_, let source): source.finished()
        case .slices(_, let source): source.finished()
        }
    }
}

/// Produces the pieces of a streamed body.
///
/// Called on the event loop, one call at a time.
public protocol BodySource: AnyObject {
    /// Passes the next piece to `then`, or `nil` at the end.
    ///
    /// `then` is called once, on the event loop, perhaps before this returns. A failure breaks the
    /// connection, so that the client notices.
    func next(_ then: @escaping (Result<ByteBuffer?, any Error>) -> Void)
    /// Called once, when the body is complete or will not be sent any further.
    func finished()
}

/// Produces the file ranges that make up a body.
///
/// Called on the event loop, one call at a time.
public protocol FileSource: AnyObject {
    /// Passes the next range to `then`, or `nil` at the end.
    ///
    /// Prefetch the range on a worker thread, because a page cache miss blocks the event loop. The
    /// rules for `then` are those of ``BodySource/next(_:)``.
    func next(_ then: @escaping (Result<FileSlice?, any Error>) -> Void)
    /// Called once, when the body is complete or will not be sent any further.
    func finished()
}
