public import Bytes
public import Sockets

/// The object through which a ``RequestHandler`` reads one request's body and sends its response.
///
/// All calls must be made on the exchange's event loop. Other threads use `enqueue`.
///
/// Only the first `respond` has an effect, and calls do nothing after a disconnect. If an exchange
/// is released without a response, the server sends 500 so that the client does not hang.
public final class Exchange: @unchecked Sendable {
    // `@unchecked`: confined to one event loop, which `respond` and `readBody` check. The state
    // read by `loop` and `enqueue` does not change while a handler retains the exchange.
    private(set) var connection: ConnectionHandler
    private(set) var id: UInt64
    private var hasResponded = false

    init(connection: ConnectionHandler, id: UInt64) {
        self.connection = connection
        self.id = id
        loop = connection.loop
    }

    deinit {
        guard !hasResponded else { return }
        let connection = connection
        let id = id
        connection.loop.execute { connection.abandon(id) }
    }

    /// Resets the exchange for a new request on its loop; no request handler may still retain it.
    func begin(_ connection: ConnectionHandler, _ id: UInt64) {
        if connection !== self.connection { self.connection = connection }
        self.id = id
        hasResponded = false
    }

    /// Ends the exchange and returns true if the handler did not respond.
    func end() -> Bool {
        defer { hasResponded = true }
        return !hasResponded
    }

    /// The event loop of the exchange; safe to read on any thread.
    public let loop: Loop

    /// Runs `work` on the event loop, in submission order.
    ///
    /// Safe to call on any thread. Consecutive submissions share one wakeup of the loop.
    public func enqueue(_ work: @escaping @Sendable (Exchange) -> Void) {
        loop.execute { work(self) }
    }

    /// The client's IP address, or an empty string if it is unknown.
    public var remoteAddress: String { connection.remoteAddress }

    /// The client's IP address in binary form, or `nil` if it is unknown.
    public var remoteIP: IPAddress? {
        if let client = connection.forwarded { client.ip } else { connection.connection.remoteIP }
    }

    /// Whether the client has a loopback address.
    public var isFromLoopback: Bool { remoteIP?.isLoopback == true }

    /// Whether the client presented a certificate from a CA that this port trusts.
    public var isPeerVerified: Bool {
        // A proxy's certificate says nothing about its clients.
        connection.connection.isPeerVerified && connection.forwarded == nil
    }

    /// Whether the request came over TLS.
    public var isEncrypted: Bool { connection.connection.isEncrypted }

    /// Whether the client is still connected.
    public var isConnected: Bool { connection.isCurrent(id) }

    /// A flag that is set when the client closes its side of the connection.
    ///
    /// The server notices the close only after reading the body.
    package var inputEnd: InputEnd { connection.inputEnd }

    // MARK: - The response

    /// Returns the `X-Amz-Request-Id` that the response is going to have.
    package func fixRequestID() -> String? {
        guard isConnected else { return nil }
        connection.clientRequestID =
            connection.clientRequestID ?? connection.shared.requestIDGenerator?.next().text
        return connection.clientRequestID
    }

    /// Names the authenticated caller in the access log.
    package func noteUser(_ name: String) { if isConnected { connection.unlogged?.user = name } }

    /// Names an S3 object in the access log, whose path does not show it.
    package func noteObject(_ path: @autoclosure () -> [UInt8]) {
        if isConnected, connection.unlogged != nil { connection.unlogged?.object = path() }
    }

    /// Returns a function that logs one object of a batch, or `nil` without an access log.
    ///
    /// The function also works after the client has left, since the batch goes on.
    package func batchLog(of request: HTTPRequest, user: String?) -> (
        (_ path: [UInt8], _ status: Int) -> Void
    )? {
        guard let recorder = connection.shared.recorder else { return nil }
        return { [client = connection.loggedClient] path, status in
            recorder.add(
                part: .init(request: request, user: user, object: path), from: client,
                status: status)
        }
    }

    /// Notes that the caller relays the response, so that it decides when its client is too slow.
    package func noteRelayed() { if isConnected { connection.sendWatch.isRelayed = true } }

    /// Sends the response.
    ///
    /// The server writes `Content-Length`, `Connection`, `Date` and `Transfer-Encoding`; `headers`
    /// adds the rest. A small body is sent in the same write as the head.
    public func respond(
        _ status: HTTPStatus, body: ResponseBody, headers: (inout HeaderWriter) -> Void = { _ in }
    ) {
        loop.preconditionCurrent()
        hasResponded = true
        connection.respond(id, status, body, headers)
    }

    /// Borrows a pooled buffer for reading a record (a stored needle) on the event loop.
    ///
    /// The buffer is empty, has room for `capacity` bytes, and has headroom for the response head.
    /// Pass it to `respond(_:record:body:headers:)` or `giveBack(_:)`, so that it is reused.
    public func takeRecordBuffer(capacity: Int) -> ByteBuffer {
        connection.shared.takeRecord(capacity: capacity)
    }

    /// Returns an unused buffer from ``takeRecordBuffer(capacity:)`` to the pool.
    public func giveBack(_ record: consuming ByteBuffer) { connection.shared.keepRecord(record) }

    /// Responds with the bytes of `record` in the index range `body`.
    ///
    /// The head is placed directly before the body, so that both are sent in one write. `headers`
    /// may read values from the record. A response to HEAD has only the length.
    public func respond(
        _ status: HTTPStatus, record: consuming ByteBuffer, body: Range<Int>,
        headers: (inout HeaderWriter, ByteBuffer) -> Void
    ) {
        loop.preconditionCurrent()
        hasResponded = true
        connection.respond(id, status, record, body, headers)
    }

    // MARK: - The request's body

    /// Returns a small body that has already arrived, or `nil` if `readBody` is needed.
    public func takeArrivedBody() -> ByteBuffer? {
        loop.preconditionCurrent()
        return connection.takeArrivedBody(id)
    }

    /// Collects the body into one buffer.
    ///
    /// Sends `100 Continue` if the client expects it. `completion` is called once, possibly before
    /// this method returns, unless the handler responds before the body is complete. `limit` is
    /// capped at 1 GiB.
    public func readBody(
        limit: UInt64, _ completion: @escaping (consuming Result<ByteBuffer, BodyError>) -> Void
    ) {
        readBody(limit: limit, headroom: 0, tailroom: 0, completion)
    }

    /// Collects the body into one buffer, with `headroom` free bytes before it and `tailroom`
    /// after.
    ///
    /// A body of known length is received in place. Writing to the free space does not reallocate
    /// while the buffer is uniquely referenced, so `completion` must `consume` its argument.
    ///
    /// `onPiece` receives the buffer and the number of new bytes at its end, so that it can
    /// checksum them from the CPU cache. It must not retain the buffer.
    public func readBody(
        limit: UInt64, headroom: Int, tailroom: Int, onPiece: ((ByteBuffer, Int) -> Void)? = nil,
        _ completion: @escaping (consuming Result<ByteBuffer, BodyError>) -> Void
    ) {
        loop.preconditionCurrent()
        let collection = BodyCollection(
            headroom: headroom, tailroom: tailroom, onPiece: onPiece, completion: completion)
        connection.readBody(id, limit: min(limit, Limits.collectedBytes), .collect(collection))
    }

    /// Collects a body that arrives quickly into one buffer, and streams any other.
    ///
    /// The buffer has the announced size. If the body takes more than a second or two, the buffer is
    /// given up: the sink that `whenSlow` returns gets the whole body, and `completion` is not called.
    package func readBody(
        limit: UInt64, onPiece: ((ByteBuffer, Int) -> Void)?,
        whenSlow: @escaping () -> any BodySink,
        completion: @escaping (consuming Result<ByteBuffer, BodyError>) -> Void
    ) {
        loop.preconditionCurrent()
        let collection = BodyCollection(
            onPiece: onPiece, whenSlow: whenSlow, completion: completion)
        connection.readBody(id, limit: min(limit, Limits.collectedBytes), .collect(collection))
    }

    /// Streams the body into `sink`, first sending `100 Continue` if the client expects it.
    public func readBody(limit: UInt64, into sink: any BodySink) {
        loop.preconditionCurrent()
        connection.readBody(id, limit: limit, .stream(sink))
    }

    /// Lets the client of a refused request finish its body, beyond ``Limits/drainBytes``.
    ///
    /// Many clients and proxies read no response before that, and lose it if the connection is reset.
    package func discardBody(upTo bytes: Int, for time: Duration) {
        if isConnected { connection.patience = (bytes, connection.shared.clock + time) }
    }

    /// Pauses reading until a matching `resumeReading()`; calls can be nested.
    public func pauseReading() { connection.pauseReading(id) }

    /// Balances one call of `pauseReading()`.
    public func resumeReading() { connection.resumeReading(id) }
}

extension HeaderWriter {
    mutating func addJSONType() {
        buffer.writeStaticString(
            "Content-Type: application/json\r\nX-Content-Type-Options: nosniff\r\n")
    }
}

/// Returns `{"error":"…"}`, escaping the characters that are special in JSON or HTML.
func jsonError(_ message: String) -> [UInt8] {
    let digits = Array("0123456789abcdef".utf8)
    var json = Array("{\"error\":\"".utf8)
    for byte in message.utf8 {
        switch byte {
        case 0x22, 0x5c:
            json += [0x5c, byte]
        case 0x00..<blank, 0x3c, 0x3e, 0x26:
            json += Array("\\u00".utf8)
            json += [digits[Int(byte >> 4)], digits[Int(byte & 15)]]
        default:
            json.append(byte)
        }
    }
    json += Array("\"}".utf8)
    return json
}
