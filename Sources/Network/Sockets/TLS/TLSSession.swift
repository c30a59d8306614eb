import Bytes
import COpenSSL
import Glibc

/// Encrypts and decrypts the traffic of one connection.
///
/// OpenSSL reads from the socket through a custom BIO and writes into ``output``, so a write never
/// has to be retried. Confined to the connection's event loop.
@safe final class TLSSession {
    let ssl: OpaquePointer
    unowned let connection: Connection
    private let method: Method
    private(set) var context: TLSContext
    /// On a server, chooses the context for the ALPN protocols that the client offers.
    ///
    /// The closure returns `nil` to refuse the client.
    var selectContext: (([UInt8]) -> TLSContext?)?

    /// Ciphertext that has not been written to the socket yet.
    var output = ByteBuffer()
    /// The number of plaintext bytes that were encrypted into `output`.
    ///
    /// They count as sent once `output` is drained.
    var bytesInOutput = 0
    /// Whether ``receive(into:)`` has buffered input, which epoll cannot report.
    private(set) var hasBufferedInput = false
    /// Why the session is unusable.
    private(set) var failure: SocketError?
    /// Whether the peer has a certificate that ``context`` trusts.
    private(set) var isPeerVerified = false

    private var isEstablished = false
    private var hasReceived = false
    private var hasSentClose = false
    private var hasInputEnded = false
    /// Whether the current handshake step or `receive` call has read from the socket; each may read
    /// only once.
    private var hasReadSocket = false

    /// The cap on ``output``, reached only if a peer provokes alerts and never reads them.
    private static let outputLimit = 1 << 20

    /// Creates a session that has not begun its handshake.
    ///
    /// A client passes the `host` that it dialed. If `host` is `nil`, the session is the server
    /// side.
    init?(_ context: TLSContext, on connection: Connection, host: String? = nil) {
        guard let ssl = unsafe context.makeSession() else { return nil }
        unsafe self.ssl = ssl
        self.context = context
        self.connection = connection
        method = connection.loop.tls.method
        guard let bio = unsafe BIO_new(method.pointer) else { return nil }
        unsafe BIO_set_data(bio, Unmanaged.passUnretained(self).toOpaque())
        unsafe BIO_set_init(bio, 1)
        unsafe SSL_set_bio(ssl, bio, bio)
        if let host {
            unsafe SSL_set_connect_state(ssl)
            guard prepareClient(host: host) else { return nil }
        } else {
            unsafe SSL_set_accept_state(ssl)
        }
    }

    deinit { unsafe SSL_free(ssl) }

    private func prepareClient(host: String) -> Bool {
        let list = context.protocolList
        guard unsafe list.isEmpty || SSL_set_alpn_protos(ssl, list, UInt32(list.count)) == 0 else {
            return false
        }
        let name = Certificate.name(ofHost: host)
        if IPAddress(host) == nil {
            var text = Array(name.utf8CString)
            unsafe SSL_ctrl(
                ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, Int(TLSEXT_NAMETYPE_host_name), &text)
        }
        guard context.options.verifiesHost else { return true }
        unsafe SSL_set_hostflags(ssl, Certificate.hostFlags)
        // An empty name would switch the check off.
        return unsafe !name.isEmpty && SSL_set1_host(ssl, name) == 1
    }

    // MARK: - Handshake

    /// Continues the handshake, and returns whether it is complete; if not, check ``failure``.
    func advanceHandshake() -> Bool {
        ERR_clear_error()
        hasReadSocket = false
        let result = unsafe SSL_do_handshake(ssl)
        guard result == 1 else {
            if outcome(of: result) == 0 { fail("the peer closed the connection") }
            return false
        }
        if context.options.side == .client, let name = context.options.applicationProtocol {
            var selected: UnsafePointer<UInt8>? = nil
            var length: UInt32 = 0
            unsafe SSL_get0_alpn_selected(ssl, &selected, &length)
            guard length > 0 else {
                fail("the server does not offer \(name) over TLS on this port")
                return false
            }
        }
        isEstablished = true
        isPeerVerified = unsafe context.requiresPeer || context.trustsClient(of: ssl)
        hasBufferedInput = unsafe SSL_has_pending(ssl) == 1
        return true
    }

    /// Handles the ClientHello by switching to the context for the offered ALPN protocol.
    func chooseContext(alert: UnsafeMutablePointer<CInt>?) -> CInt {
        var start: UnsafePointer<UInt8>? = nil
        var count = 0
        unsafe SSL_client_hello_get0_ext(
            ssl, UInt32(TLSEXT_TYPE_application_layer_protocol_negotiation), &start, &count)
        let list = unsafe Array(UnsafeBufferPointer(start: start, count: count).dropFirst(2))
        guard let chosen = selectContext?(list), unsafe chosen.adopt(ssl) else {
            unsafe alert?.pointee = SSL_AD_NO_APPLICATION_PROTOCOL
            fail("TLS is not configured for the protocol that the client asked for")
            return SSL_CLIENT_HELLO_ERROR
        }
        context = chosen
        return SSL_CLIENT_HELLO_SUCCESS
    }

    /// Verifies the client's certificate against the context `other`, and switches to that context.
    ///
    /// Returns `false`, without switching, if `other` rejects the client.
    func verifyAgain(with other: TLSContext) -> Bool {
        isPeerVerified = unsafe other.trustsClient(of: ssl)
        guard isPeerVerified || !other.requiresPeer else { return false }
        context = other
        return true
    }

    // MARK: - Records

    /// Decrypts available input; returns the byte count, 0 at end of input, or a negative `errno`.
    func receive(into buffer: UnsafeMutableRawBufferPointer) -> Int {
        guard failure == nil else { return -Int(EPROTO) }
        var total = 0
        hasReadSocket = false
        repeat {
            ERR_clear_error()
            let room = CInt(clamping: buffer.count - total)
            let count = unsafe SSL_read(ssl, buffer.baseAddress?.advanced(by: total), room)
            guard count > 0 else {
                let result = outcome(of: count)
                // An error or end of input that follows data is reported by the next call.
                hasBufferedInput = total > 0 && result != -Int(EAGAIN)
                return total > 0 ? total : result
            }
            total += Int(count)
            hasReceived = true
            hasBufferedInput = unsafe SSL_has_pending(ssl) == 1
        } while hasBufferedInput && total < buffer.count
        return total
    }

    /// Encrypts `bytes` and appends the TLS records to ``output``; returns false on failure.
    func encrypt(_ bytes: UnsafeRawBufferPointer) -> Bool {
        guard failure == nil else { return false }
        ERR_clear_error()
        guard unsafe SSL_write(ssl, bytes.baseAddress, CInt(bytes.count)) > 0 else {
            fail(TLSError.takeReason())
            return false
        }
        return true
    }

    /// Appends `close_notify` to ``output``; returns false if it was already sent or cannot be.
    func writeClose() -> Bool {
        guard isEstablished, failure == nil, !hasSentClose else { return false }
        hasSentClose = true
        unsafe SSL_shutdown(ssl)
        ERR_clear_error()
        return true
    }

    /// Maps an unsuccessful OpenSSL call to 0 for end of input, or to a negative `errno`.
    private func outcome(of result: CInt) -> Int {
        switch unsafe SSL_get_error(ssl, result) {
        case SSL_ERROR_WANT_READ: return -Int(EAGAIN)
        case SSL_ERROR_ZERO_RETURN: return 0
        default: break
        }
        let code = ERR_GET_REASON(ERR_peek_error())
        let reason = TLSError.takeReason()
        let verdict = unsafe SSL_get_verify_result(ssl)
        if code == SSL_R_CERTIFICATE_VERIFY_FAILED, verdict == X509_V_ERR_CERT_REJECTED {
            fail("the common name of the peer's certificate is not allowed")
        } else if code == SSL_R_CERTIFICATE_VERIFY_FAILED {
            let text = unsafe String(cString: X509_verify_cert_error_string(verdict))
            let usual = context.options.trust == .system ? "https.client.ca is not set" : nil
            let remedy = (context.options.trustRemedy ?? usual).map { " (\($0))" } ?? ""
            fail("the peer's certificate is not trusted: \(text)" + remedy)
        } else if TLSSession.signsOfPlaintext.contains(code), !isEstablished {
            let remedy = context.options.plaintextRemedy.map { " (\($0))" } ?? ""
            fail("the peer does not use TLS on this port" + remedy)
        } else if TLSSession.certificateAlerts.contains(code - SSL_AD_REASON_OFFSET), !hasReceived {
            // In TLS 1.3 the rejection of a client's certificate arrives after the client has
            // finished its handshake. Report it as a handshake failure anyway.
            isEstablished = false
            var remedy = ""
            if context.options.identity == nil, context.options.trustRemedy == nil {
                remedy = " (none is configured: set https.client.cert and https.client.key)"
            } else if code == SSL_AD_REASON_OFFSET + SSL_AD_BAD_CERTIFICATE,
                context.options.side == .client
            {
                remedy = " (check the server's allowed_commonNames; its log gives the reason)"
            }
            fail("the peer rejected our certificate: \(reason)" + remedy)
        } else {
            fail(reason)
        }
        return -Int(EPROTO)
    }

    /// The OpenSSL errors that indicate a peer without TLS.
    ///
    /// The ALPN alert is included because a master serves HTTP and Raft on one port, and may use
    /// TLS for only one of them. It sends this alert to a client that tries TLS for the plaintext
    /// protocol.
    private static let signsOfPlaintext = [
        SSL_R_WRONG_VERSION_NUMBER, SSL_AD_REASON_OFFSET + SSL_AD_NO_APPLICATION_PROTOCOL,
    ]

    private static let certificateAlerts = [
        SSL_AD_BAD_CERTIFICATE, SSL_AD_UNSUPPORTED_CERTIFICATE, SSL_AD_CERTIFICATE_EXPIRED,
        SSL_AD_CERTIFICATE_UNKNOWN, SSL_AD_UNKNOWN_CA, SSL_AD_CERTIFICATE_REQUIRED,
    ]

    private func fail(_ reason: String) {
        failure = failure ?? (isEstablished ? SocketError(tls: reason) : .init(handshake: reason))
    }

    // MARK: - The BIO

    static func of(_ ssl: OpaquePointer?) -> TLSSession { unsafe of(bio: SSL_get_rbio(ssl)) }

    private static func of(bio: OpaquePointer?) -> TLSSession {
        unsafe Unmanaged.fromOpaque(BIO_get_data(bio)).takeUnretainedValue()
    }

    /// The callbacks of the custom BIO, shared by all sessions of an event loop.
    @safe final class Method {
        let pointer = unsafe BIO_meth_new(BIO_TYPE_SOURCE_SINK, "connection")

        init() {
            unsafe BIO_meth_set_read(pointer) { bio, start, count in
                let buffer = unsafe UnsafeMutableRawBufferPointer(start: start, count: Int(count))
                return unsafe TLSSession.of(bio: bio).readSocket(into: buffer, for: bio)
            }
            unsafe BIO_meth_set_write(pointer) { bio, start, count in
                let session = unsafe TLSSession.of(bio: bio)
                guard session.output.readableBytes < TLSSession.outputLimit else { return -1 }
                unsafe session.output.writeBytes(
                    UnsafeRawBufferPointer(start: start, count: Int(count)))
                return count
            }
            unsafe BIO_meth_set_ctrl(pointer) { bio, command, _, _ in
                guard command == BIO_CTRL_EOF else { return command == BIO_CTRL_FLUSH ? 1 : 0 }
                return unsafe TLSSession.of(bio: bio).hasInputEnded ? 1 : 0
            }
        }

        deinit { unsafe BIO_meth_free(pointer) }
    }

    private func readSocket(into buffer: UnsafeMutableRawBufferPointer, for bio: OpaquePointer?)
        -> CInt
    {
        let retry = BIO_FLAGS_READ | BIO_FLAGS_SHOULD_RETRY
        unsafe BIO_clear_flags(bio, retry)
        let count = hasReadSocket ? -Int(EAGAIN) : unsafe connection.receiveFromSocket(into: buffer)
        // Each call reads once, so that a peer sending only empty records cannot starve the loop.
        hasReadSocket = true
        if count == 0 { hasInputEnded = true }
        if count >= 0 { return CInt(count) }
        if count == -Int(EAGAIN) || count == -Int(EINTR) {
            unsafe BIO_set_flags(bio, retry)
        } else {
            failure = failure ?? SocketError(code: CInt(-count))
        }
        return -1
    }
}
