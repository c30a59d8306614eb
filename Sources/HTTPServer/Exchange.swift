public import Bytes
public import Sockets

/// One request and its answer.
///
/// Confined to its event loop: every call is made there; `enqueue` leads there from other threads.
///
/// Exactly one `respond` per exchange; later ones do nothing. If the connection is gone, calls do
/// nothing. An exchange that is released without an answer is answered 500, so that its client does
/// not wait for ever.
public final class Exchange: @unchecked Sendable {
    // `@unchecked`: used on one event loop only, which `respond` and `readBody` check. What may be
    // used on other threads (`loop`, `enqueue`) does not change while anybody holds the exchange.
    private(set) var connection: ConnectionHandler
    private(set) var id: UInt64
    private var isAnswered = false

    init(connection: ConnectionHandler, id: UInt64) {
        self.connection = connection
        self.id = id
    }

    deinit {
        guard !isAnswered else { return }
        let (connection, id) = (connection, id)
        connection.loop.execute { connection.abandon(id) }
    }

    /// Serves another request, after nobody has kept it from the last one.
    func begin(_ connection: ConnectionHandler, _ id: UInt64) {
        if connection !== self.connection { self.connection = connection }
        self.id = id
        (isAnswered, wasDelayed) = (false, false)
    }

    /// Whether the handler has let go of it without an answer.
    func end() -> Bool {
        defer { isAnswered = true }
        return !isAnswered
    }

    /// The loop all calls are made on.
    ///
    /// May be asked for on any thread.
    public var loop: Loop { connection.loop }

    /// Runs `work` on the event loop soon, in the order in which it was put in.
    ///
    /// May be called on any thread. A loop is woken once for all that is put in meanwhile.
    public func enqueue(_ work: @escaping @Sendable (Exchange) -> Void) {
        loop.execute { work(self) }
    }

    /// The client's address, `127.0.0.1`; for access rules and logs.
    ///
    /// Empty when it has none.
    public var remoteAddress: String { connection.remoteAddress }

    /// Whether the client is on this machine, seen by its loopback address.
    public var isFromLoopback: Bool { connection.connection.isFromLoopback }

    /// Whether the client presented a certificate that this port's authority has issued.
    public var isPeerVerified: Bool { connection.connection.isPeerVerified }

    /// Whether the request came over TLS.
    public var isEncrypted: Bool { connection.connection.isEncrypted }

    /// What the request is about, by a number of the handler's own, until it is answered; see
    /// ``HTTPServer/underWay(_:)``.
    public var subject: UInt64 {
        get { isConnected ? connection.subject : 0 }
        set { if isConnected { connection.subject = newValue } }
    }

    /// Whether the client is still connected.
    public var isConnected: Bool { connection.isCurrent(id) }

    /// The end of the connection's input; it is noticed once the request's body has been read.
    package var inputEnd: InputEnd { connection.inputEnd }

    /// Notices an end of the input that has arrived and has not been read yet.
    package func lookForInputEnd() {
        if isConnected, connection.connection.hasPeerClosed { inputEnd.note() }
    }

    /// Set by the handler when it has kept the request waiting before it read the body.
    package var wasDelayed = false

    // MARK: - The answer

    /// Sends the answer.
    ///
    /// `headers` adds lines beside those the server writes (`Content-Length`, `Connection`, `Date`,
    /// `Transfer-Encoding`). Head and small bodies leave in one write.
    public func respond(
        _ status: HTTPStatus, body: ResponseBody, headers: (inout HeaderWriter) -> Void = { _ in }
    ) {
        loop.preconditionCurrent()
        isAnswered = true
        connection.respond(id, status, body, headers)
    }

    /// The loop's own buffer for a record that is read on the loop; `respond(_:record:body:headers:)` sends a part
    /// of it.
    ///
    /// It is empty, has room for `capacity` bytes, and before its indices for the head of the answer. Give it
    /// back when it is not answered with: the next one would need new memory.
    public func takeRecordBuffer(capacity: Int) -> ByteBuffer {
        connection.shared.takeRecord(capacity: capacity)
    }

    /// Gives a buffer of ``takeRecordBuffer(capacity:)`` back.
    public func giveBack(_ record: consuming ByteBuffer) { connection.shared.keepRecord(record) }

    /// Sends a part of a record: `body`, whose bounds are indices of the buffer.
    ///
    /// The head is put in front of it, where the record began, and both leave in one write. `headers` may read
    /// its values from the record. For HEAD only the length is told.
    public func respond(
        _ status: HTTPStatus, record: consuming ByteBuffer, body: Range<Int>,
        headers: (inout HeaderWriter, ByteBuffer) -> Void
    ) {
        loop.preconditionCurrent()
        isAnswered = true
        connection.respond(id, status, record, body, headers)
    }

    // MARK: - The request's body

    /// The body, if it is small and came with the head; else `nil`, and it is still to be read.
    public func takeArrivedBody() -> ByteBuffer? {
        loop.preconditionCurrent()
        return connection.takeArrivedBody(id)
    }

    /// Collects the body into one buffer.
    ///
    /// Sends `100 Continue` when awaited. `completion` may be called before this returns; it is
    /// called once, unless the exchange is answered before the body is complete. At most 1 GiB,
    /// whatever `limit` says.
    public func readBody(
        limit: UInt64, _ completion: @escaping (consuming Result<ByteBuffer, BodyError>) -> Void
    ) {
        readBody(limit: limit, headroom: 0, tailroom: 0, completion)
    }

    /// Collects the body into one buffer, with room for what belongs around it.
    ///
    /// A body of known length is received where it stays. `headroom` bytes in front of it and `tailroom` bytes
    /// behind it can be written without other memory by whoever holds the only copy: `completion` owns what it
    /// gets, and has to `consume` it. `onPiece` is given the buffer, and how many bytes at its end are new,
    /// while they are in the processor's cache: the place for a checksum. It must keep nothing of the buffer.
    public func readBody(
        limit: UInt64, headroom: Int, tailroom: Int, onPiece: ((ByteBuffer, Int) -> Void)? = nil,
        _ completion: @escaping (consuming Result<ByteBuffer, BodyError>) -> Void
    ) {
        loop.preconditionCurrent()
        let collection = BodyCollection(
            headroom: headroom, tailroom: tailroom, onPiece: onPiece, completion: completion)
        connection.readBody(id, limit: min(limit, Limits.collectedBytes), .collect(collection))
    }

    /// Streams the body into `sink`.
    ///
    /// Sends `100 Continue` when awaited.
    public func readBody(limit: UInt64, into sink: any BodySink) {
        loop.preconditionCurrent()
        connection.readBody(id, limit: limit, .stream(sink))
    }

    /// Stops reading from the connection until `resumeReading()`; counts pairs.
    public func pauseReading() { connection.pauseReading(id) }

    /// Goes on reading.
    public func resumeReading() { connection.resumeReading(id) }
}

extension HeaderWriter {
    mutating func addJSONType() {
        buffer.writeStaticString(
            "Content-Type: application/json\r\nX-Content-Type-Options: nosniff\r\n")
    }
}

/// `{"error":"…"}` with what JSON and HTML need escaped.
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
