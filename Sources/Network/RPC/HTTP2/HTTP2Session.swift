import Bytes
import CNGHTTP2

/// Wraps the nghttp2 state machine of one HTTP/2 connection, without I/O or timers.
///
/// Confined to one event loop. Callbacks may submit frames, but must not call nghttp2's send or
/// receive functions.
@safe
class HTTP2Session {
    /// The maximum number of concurrent streams that the peer may open.
    static let streamLimit: UInt32 = 1000
    /// The flow-control window of the connection and of each stream.
    static let windowBytes: Int32 = 16 << 20
    /// The maximum frame size in either direction; transfers take 20% longer with 16 KiB frames.
    static let frameBytes = 256 << 10
    /// The maximum header list size, as HTTP/2 defines it.
    static let headBytes = 16 << 10
    private static let tooLargeHead = RPCError(
        code: .resourceExhausted,
        message: "request headers exceed \(headBytes) bytes: send less metadata")
    /// The amount of buffered output at which serializing frames pauses.
    static let outputBytes = 512 << 10
    /// The number of *idle frames* that the peer may send per second.
    ///
    /// Idle frames carry nothing for a call: PING, SETTINGS, PRIORITY and empty DATA. The limit is
    /// high because SeaweedFS clients ping once per round trip while receiving data. A burst may
    /// use ten seconds' allowance.
    static let idleFramesPerSecond = 10_000
    /// The number of idle frames that one RST_STREAM counts as, allowing 1,000 resets per second.
    static let idleFramesPerReset = 10

    private var handle: OpaquePointer?
    /// The open streams by id.
    private(set) var streams: [Int32: HTTP2Stream] = [:]
    /// Caches the last lookup in `streams`.
    private var latest: HTTP2Stream?
    /// The serialized frames that are waiting to be sent.
    private var output = ByteBuffer()
    /// The number of bytes that the current call of ``takeOutput()`` has produced.
    private var batchBytes = 0
    /// The token bucket for idle frames.
    private var idleFramesLeft = 10 * HTTP2Session.idleFramesPerSecond
    private let isServer: Bool
    /// Becomes false if the client sends an invalid connection preface.
    private(set) var isHTTP2 = true

    init(isServer: Bool) {
        self.isServer = isServer
        var callbacks: OpaquePointer?
        var options: OpaquePointer?
        unsafe nghttp2_session_callbacks_new(&callbacks)
        unsafe nghttp2_option_new(&options)
        defer {
            unsafe nghttp2_session_callbacks_del(callbacks)
            unsafe nghttp2_option_del(options)
        }
        unsafe HTTP2Session.setCallbacks(callbacks)
        // Manual window updates let a slow reader apply back-pressure.
        unsafe nghttp2_option_set_no_auto_window_update(options, 1)
        // The streams validate headers themselves.
        unsafe nghttp2_option_set_no_http_messaging(options, 1)
        // Disable nghttp2's reset limit, because resets count against `idleFramesLeft`.
        unsafe nghttp2_option_set_stream_reset_rate_limit(options, 1 << 60, 1)
        let own = unsafe Unmanaged.passUnretained(self).toOpaque()
        if isServer {
            unsafe nghttp2_session_server_new2(&handle, callbacks, own, options)
        } else {
            unsafe nghttp2_session_client_new2(&handle, callbacks, own, options)
        }
        var settings = [
            nghttp2_settings_entry(
                settings_id: Int32(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE.rawValue),
                value: UInt32(HTTP2Session.windowBytes)),
            nghttp2_settings_entry(
                settings_id: Int32(NGHTTP2_SETTINGS_MAX_FRAME_SIZE.rawValue),
                value: UInt32(HTTP2Session.frameBytes)),
            nghttp2_settings_entry(
                settings_id: Int32(NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE.rawValue),
                value: UInt32(HTTP2Session.headBytes)),
        ]
        settings.append(
            isServer
                ? nghttp2_settings_entry(
                    settings_id: Int32(NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS.rawValue),
                    value: HTTP2Session.streamLimit)
                : nghttp2_settings_entry(
                    settings_id: Int32(NGHTTP2_SETTINGS_ENABLE_PUSH.rawValue), value: 0))
        unsafe nghttp2_submit_settings(
            handle, UInt8(NGHTTP2_FLAG_NONE.rawValue), settings, settings.count)
        unsafe nghttp2_session_set_local_window_size(
            handle, UInt8(NGHTTP2_FLAG_NONE.rawValue), 0, HTTP2Session.windowBytes)
    }

    deinit { unsafe nghttp2_session_del(handle) }

    // MARK: Subclass hooks

    /// Returns the object for a stream that the peer has opened.
    func accept(_ id: Int32) -> HTTP2Stream? { nil }

    /// Called when the peer sends GOAWAY.
    func goingAway() {}

    /// Called when the peer acknowledges a ping.
    func pingAcknowledged() {}

    /// Writes pending frames to the transport.
    func flush() {}

    /// Appends a part of a frame to `output`, or queues both on the transport.
    func append(_ payload: ArraySlice<UInt8>, to output: inout ByteBuffer) {
        output.writeBytes(payload)
    }

    // MARK: Input

    /// Processes received bytes; returns `false` if the connection must be closed.
    func receive(_ bytes: ByteBuffer) -> Bool {
        let taken = unsafe bytes.withUnsafeReadableBytes {
            unsafe nghttp2_session_mem_recv(
                handle, $0.baseAddress?.assumingMemoryBound(to: UInt8.self), $0.count)
        }
        isHTTP2 = taken != Int(NGHTTP2_ERR_BAD_CLIENT_MAGIC.rawValue)
        guard taken == bytes.readableBytes else { return false }
        guard idleFramesLeft < 0 else { return true }
        let frames = HTTP2Session.idleFramesPerSecond
        let calls = HTTP2Session.idleFramesPerSecond / HTTP2Session.idleFramesPerReset
        submitGoAway(
            NGHTTP2_ENHANCE_YOUR_CALM,
            "too many control frames: send at most \(frames) pings a second, and cancel at most "
                + "\(calls) calls")
        return false
    }

    /// Refills the token bucket for idle frames after `seconds` have elapsed.
    func allowIdleFrames(after seconds: Int64) {
        let more = Int(clamping: min(seconds, 10)) * HTTP2Session.idleFramesPerSecond
        idleFramesLeft = min(idleFramesLeft + more, 10 * HTTP2Session.idleFramesPerSecond)
    }

    /// Whether the session has finished both reading and writing.
    var isOver: Bool {
        unsafe nghttp2_session_want_read(handle) == 0
            && nghttp2_session_want_write(handle) == 0
    }

    /// Returns `count` bytes to a stream's flow-control window.
    func consume(_ count: Int, of stream: HTTP2Stream) {
        unsafe nghttp2_session_consume_stream(handle, stream.id, count)
    }

    private func stream(_ id: Int32) -> HTTP2Stream? {
        if let latest, latest.id == id { return latest }
        latest = streams[id]
        return latest
    }

    func begin(_ stream: HTTP2Stream) {
        streams[stream.id] = stream
        latest = stream
    }

    // MARK: Output

    /// Serializes the next batch of frames, and returns what ``append(_:to:)`` has not queued, if any.
    func takeOutput() -> ByteBuffer? {
        batchBytes = 0
        guard unsafe nghttp2_session_send(handle) == 0 else { return nil }
        guard output.readableBytes > 0 else { return nil }
        defer { output = ByteBuffer() }
        return output
    }

    /// Submits a request, and returns its stream id, or `nil` if no stream can be opened.
    func request(_ head: HeaderList) -> Int32? {
        var body = unsafe HTTP2Session.body
        let id = unsafe head.withFields { fields, count in
            unsafe nghttp2_submit_request(handle, nil, fields, count, &body, nil)
        }
        return id > 0 ? id : nil
    }

    /// Submits response headers, which end the stream unless `hasBody` is set.
    func respond(_ id: Int32, _ head: HeaderList, hasBody: Bool) {
        var body = unsafe HTTP2Session.body
        _ = unsafe withUnsafePointer(to: &body) { body in
            unsafe head.withFields { fields, count in
                unsafe nghttp2_submit_response(handle, id, fields, count, hasBody ? body : nil)
            }
        }
    }

    /// Resumes a body that was deferred for lack of data.
    func resume(_ id: Int32) { unsafe nghttp2_session_resume_data(handle, id) }

    /// Aborts a stream with RST_STREAM.
    func reset(_ id: Int32, _ code: nghttp2_error_code = NGHTTP2_CANCEL) {
        unsafe nghttp2_submit_rst_stream(
            handle, UInt8(NGHTTP2_FLAG_NONE.rawValue), id, code.rawValue)
    }

    func ping() {
        unsafe nghttp2_submit_ping(handle, UInt8(NGHTTP2_FLAG_NONE.rawValue), nil)
    }

    /// Submits the first GOAWAY of a graceful shutdown; new streams are still accepted.
    func submitShutdownNotice() { unsafe nghttp2_submit_shutdown_notice(handle) }

    /// Submits the final GOAWAY, after which no new streams are accepted.
    func submitGoAway(_ code: nghttp2_error_code = NGHTTP2_NO_ERROR, _ reason: String = "") {
        let reason = Array(reason.utf8)
        unsafe nghttp2_submit_goaway(
            handle, UInt8(NGHTTP2_FLAG_NONE.rawValue),
            nghttp2_session_get_last_proc_stream_id(handle), code.rawValue, reason, reason.count)
    }

    /// Fails all streams after the connection has closed.
    func end() {
        let rest = streams.values
        streams = [:]
        latest = nil
        for stream in rest { stream.end(NGHTTP2_CONNECT_ERROR) }
    }
}

// MARK: - Callbacks

extension HTTP2Session {
    /// The data provider that reads a body from its stream's outgoing queue.
    private static var body: nghttp2_data_provider {
        unsafe nghttp2_data_provider(
            source: nghttp2_data_source(fd: 0),
            read_callback: { _, id, _, limit, flags, _, own in
                let session = unsafe HTTP2Session.of(own)
                guard let stream = session.stream(id), let flags = unsafe flags else {
                    return Int(NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE.rawValue)
                }
                let count = min(limit, stream.outgoing.count)
                let isLast = count == stream.outgoing.count && stream.isFinished
                guard count > 0 || isLast else { return Int(NGHTTP2_ERR_DEFERRED.rawValue) }
                if count > 0 { unsafe flags.pointee |= NGHTTP2_DATA_FLAG_NO_COPY.rawValue }
                guard isLast else { return count }
                unsafe flags.pointee |= NGHTTP2_DATA_FLAG_EOF.rawValue
                if let trailers = stream.trailers {
                    unsafe flags.pointee |= NGHTTP2_DATA_FLAG_NO_END_STREAM.rawValue
                    _ = unsafe trailers.withFields { fields, count in
                        unsafe nghttp2_submit_trailer(session.handle, id, fields, count)
                    }
                }
                return count
            })
    }

    private static func of(_ own: UnsafeMutableRawPointer?) -> HTTP2Session {
        guard let own = unsafe own else { preconditionFailure("nghttp2 lost its session") }
        return unsafe Unmanaged<HTTP2Session>.fromOpaque(own).takeUnretainedValue()
    }

    private static func setCallbacks(_ callbacks: OpaquePointer?) {
        unsafe setInputCallbacks(callbacks)
        unsafe nghttp2_session_callbacks_set_send_callback(callbacks) { _, data, count, _, own in
            let session = unsafe HTTP2Session.of(own)
            guard session.batchBytes < HTTP2Session.outputBytes else {
                return Int(NGHTTP2_ERR_WOULDBLOCK.rawValue)
            }
            // The three frames of a small response then need one allocation.
            if session.output.capacity == 0 { session.output = ByteBuffer(capacity: 512) }
            unsafe session.output.writeBytes(UnsafeRawBufferPointer(start: data, count: count))
            session.batchBytes += count
            return count
        }
        unsafe nghttp2_session_callbacks_set_send_data_callback(callbacks) {
            _, frame, head, count, _, own in
            let session = unsafe HTTP2Session.of(own)
            guard session.batchBytes < HTTP2Session.outputBytes else {
                return NGHTTP2_ERR_WOULDBLOCK.rawValue
            }
            guard let frame = unsafe frame,
                let stream = session.stream(unsafe frame.pointee.hd.stream_id)
            else { return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE.rawValue }
            unsafe session.output.writeBytes(UnsafeRawBufferPointer(start: head, count: 9))
            stream.outgoing.take(count) { session.append($0, to: &session.output) }
            session.batchBytes += 9 + count
            stream.sent(count)
            return 0
        }
        unsafe nghttp2_session_callbacks_set_data_source_read_length_callback(callbacks) {
            _, _, _, _, _, largest, _ in min(HTTP2Session.frameBytes, Int(largest))
        }
        unsafe nghttp2_session_callbacks_set_on_frame_send_callback(callbacks) {
            handle, frame, own in
            guard let head = unsafe frame?.pointee.hd else { return 0 }
            let session = unsafe HTTP2Session.of(own)
            guard head.flags & UInt8(NGHTTP2_FLAG_END_STREAM.rawValue) != 0,
                let stream = session.stream(head.stream_id)
            else { return 0 }
            // The response ended before the request did, so tell the client to stop sending.
            if stream.isResponse, !stream.hasInputEnded {
                unsafe nghttp2_submit_rst_stream(
                    handle, UInt8(NGHTTP2_FLAG_NONE.rawValue), head.stream_id,
                    NGHTTP2_NO_ERROR.rawValue)
            }
            return 0
        }
    }

    private static func setInputCallbacks(_ callbacks: OpaquePointer?) {
        unsafe nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks) { _, frame, own in
            let session = unsafe HTTP2Session.of(own)
            guard let id = unsafe frame?.pointee.hd.stream_id, session.stream(id) == nil else {
                return 0
            }
            if let stream = session.accept(id) { session.begin(stream) }
            return 0
        }
        unsafe nghttp2_session_callbacks_set_on_header_callback(callbacks) {
            _, frame, name, nameCount, value, valueCount, _, own in
            guard let id = unsafe frame?.pointee.hd.stream_id,
                let stream = unsafe HTTP2Session.of(own).stream(id)
            else { return 0 }
            stream.headBytes += nameCount + valueCount + 32
            guard stream.headBytes <= HTTP2Session.headBytes else {
                // Oversized headers fail only the call, unless they are far above the limit.
                return stream.headBytes <= 8 * HTTP2Session.headBytes
                    ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE.rawValue
            }
            unsafe stream.field(
                UnsafeBufferPointer(start: name, count: nameCount),
                UnsafeBufferPointer(start: value, count: valueCount))
            return 0
        }
        unsafe nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks) {
            handle, _, id, data, count, own in
            unsafe nghttp2_session_consume_connection(handle, count)
            if let stream = unsafe HTTP2Session.of(own).stream(id) {
                unsafe stream.receive(UnsafeBufferPointer(start: data, count: count))
            } else {
                unsafe nghttp2_session_consume_stream(handle, id, count)
            }
            return 0
        }
        unsafe nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks) { _, frame, own in
            if let head = unsafe frame?.pointee.hd { unsafe HTTP2Session.of(own).received(head) }
            return 0
        }
        unsafe nghttp2_session_callbacks_set_on_stream_close_callback(callbacks) {
            _, id, code, own in
            let session = unsafe HTTP2Session.of(own)
            guard let stream = session.streams.removeValue(forKey: id) else { return 0 }
            session.latest = nil
            stream.end(nghttp2_error_code(code))
            return 0
        }
    }

    private func received(_ frame: nghttp2_frame_hd) {
        let isLast = frame.flags & UInt8(NGHTTP2_FLAG_END_STREAM.rawValue) != 0
        switch nghttp2_frame_type(UInt32(frame.type)) {
        case NGHTTP2_HEADERS:
            guard let stream = stream(frame.stream_id) else { return }
            if stream.headBytes <= HTTP2Session.headBytes {
                stream.headEnded(isLast: isLast)
            } else {
                stream.refuse(HTTP2Session.tooLargeHead)
            }
            if isLast { stream.endInput() }
        case NGHTTP2_DATA:
            if frame.length == 0, !isLast { idleFramesLeft -= 1 }
            if isLast { stream(frame.stream_id)?.endInput() }
        case NGHTTP2_GOAWAY: goingAway()
        case NGHTTP2_PING where frame.flags & UInt8(NGHTTP2_FLAG_ACK.rawValue) != 0:
            pingAcknowledged()
        case NGHTTP2_PING, NGHTTP2_SETTINGS, NGHTTP2_PRIORITY: idleFramesLeft -= 1
        case NGHTTP2_RST_STREAM where isServer:
            idleFramesLeft -= HTTP2Session.idleFramesPerReset
        default: break
        }
    }
}
