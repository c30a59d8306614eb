internal import COpenSSL

/// Validated certificates, trust and protocol settings, shared by any number of connections.
///
/// Sessions are never resumed, so that every connection is verified against the current trust.
@safe public final class TLSContext: @unchecked Sendable {
    // `@unchecked`: OpenSSL allows concurrent use of a context that is no longer changed.

    /// What it was made from.
    public let options: TLSOptions
    /// The certificate that is presented.
    public let certificate: CertificateSummary?
    /// The first to expire among the presented chain and its issuer.
    public let firstToExpire: CertificateSummary?

    let pointer: OpaquePointer
    /// The ALPN name as it is sent: a length, then the name.
    let protocolList: [UInt8]

    /// Ciphertext that is received with one system call.
    private static let readAheadBytes = 64 << 10

    /// Parses and checks everything; throws what is wrong, with the name of its file.
    public init(_ options: TLSOptions) throws(TLSError) {
        var chain: [Certificate] = []
        var authorities: [Certificate] = []
        if let identity = options.identity { chain = try Certificate.all(in: identity.chain) }
        if case .authorities(let file) = options.trust {
            authorities = try Certificate.all(in: file)
        }
        let method = unsafe options.side == .server ? TLS_server_method() : TLS_client_method()
        guard let pointer = unsafe SSL_CTX_new(method) else {
            throw TLSError(library: "cannot initialize OpenSSL")
        }
        unsafe self.pointer = pointer
        self.options = options
        protocolList = options.applicationProtocol.map { [UInt8($0.utf8.count)] + $0.utf8 } ?? []
        certificate = chain.first?.summary
        // A renewed authority may stand beside its predecessor.
        let issuer = authorities.filter { chain.last.map($0.hasIssued) ?? false }.map(\.summary)
            .max { $0.notAfter < $1.notAfter }
        firstToExpire = (chain.map(\.summary) + [issuer].compactMap(\.self))
            .min { $0.notAfter < $1.notAfter }
        try configureProtocol()
        try present(chain)
        try trust(authorities)
        if options.side == .server { installServerCallbacks() }
    }

    deinit { unsafe SSL_CTX_free(pointer) }

    var verifiesPeer: Bool { options.trust != .unverified }

    private func configureProtocol() throws(TLSError) {
        unsafe SSL_CTX_set_options(pointer, WEED_SSL_OP_NO_RENEGOTIATION | WEED_SSL_OP_NO_TICKET)
        // HTTP, HTTP/2 and Raft frame their messages, and many peers close without an alert.
        unsafe SSL_CTX_set_options(pointer, WEED_SSL_OP_IGNORE_UNEXPECTED_EOF)
        unsafe SSL_CTX_set_num_tickets(pointer, 0)
        unsafe SSL_CTX_ctrl(pointer, SSL_CTRL_SET_SESS_CACHE_MODE, Int(SSL_SESS_CACHE_OFF), nil)
        unsafe SSL_CTX_ctrl(
            pointer, SSL_CTRL_MODE, Int(SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN), nil)
        unsafe SSL_CTX_ctrl(pointer, SSL_CTRL_SET_READ_AHEAD, 1, nil)
        unsafe SSL_CTX_set_default_read_buffer_len(pointer, TLSContext.readAheadBytes)
        var names: [String] = []
        for suite in options.cipherSuites {
            let name = unsafe String(cString: OPENSSL_cipher_name(suite))
            guard name != "(NONE)" else { throw TLSError("unknown cipher suite \(suite)") }
            // The suites of TLS 1.3 are not configurable.
            if !name.hasPrefix("TLS_") { names.append(name) }
        }
        let list = names.isEmpty ? "ECDHE+AESGCM:ECDHE+CHACHA20" : names.joined(separator: ":")
        let modern = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
        guard unsafe SSL_CTX_set_cipher_list(pointer, list) == 1,
            unsafe SSL_CTX_set_ciphersuites(pointer, modern) == 1
        else { throw TLSError(library: "cannot use the cipher suites") }
    }

    private func present(_ chain: [Certificate]) throws(TLSError) {
        guard let identity = options.identity, let leaf = chain.first else {
            guard options.side == .client else { throw TLSError("a server needs a certificate") }
            return
        }
        let key = try PrivateKey(identity.key)
        guard key.belongs(to: leaf) else {
            throw TLSError("\(identity.key) is not the key of \(identity.chain)")
        }
        guard unsafe SSL_CTX_use_certificate(pointer, leaf.pointer) == 1,
            unsafe SSL_CTX_use_PrivateKey(pointer, key.pointer) == 1,
            chain.dropFirst().allSatisfy({
                unsafe SSL_CTX_ctrl(pointer, SSL_CTRL_CHAIN_CERT, 1, .init($0.pointer)) == 1
            })
        else { throw TLSError(library: "cannot use \(identity.chain)") }
    }

    private func trust(_ authorities: [Certificate]) throws(TLSError) {
        let store = unsafe SSL_CTX_get_cert_store(pointer)
        // Every certificate of the file is an anchor, also an intermediate one.
        unsafe X509_STORE_set_flags(store, UInt(X509_V_FLAG_PARTIAL_CHAIN))
        guard authorities.allSatisfy({ unsafe X509_STORE_add_cert(store, $0.pointer) == 1 }),
            unsafe options.trust != .system || SSL_CTX_set_default_verify_paths(pointer) == 1
        else { throw TLSError(library: "cannot load the trusted certificates") }
        unsafe SSL_CTX_set_cert_verify_callback(
            pointer, { chain, own in unsafe TLSContext.of(own).verify(chain) ? 1 : 0 }, unretained)
    }

    private func installServerCallbacks() {
        unsafe SSL_CTX_set_client_hello_cb(
            pointer, { ssl, alert, _ in unsafe TLSSession.of(ssl).chooseContext(alert: alert) }, nil
        )
        unsafe SSL_CTX_set_alpn_select_cb(
            pointer,
            { _, selected, length, offered, count, own in
                let names = unsafe UnsafeBufferPointer(start: offered, count: Int(count))
                guard let index = unsafe TLSContext.of(own).protocolIndex(in: Array(names)) else {
                    return SSL_TLSEXT_ERR_NOACK
                }
                unsafe length?.pointee = names[index]
                unsafe selected?.pointee = offered?.advanced(by: index + 1)
                return SSL_TLSEXT_ERR_OK
            }, unretained)
    }

    /// For callbacks; a session keeps its context alive.
    private var unretained: UnsafeMutableRawPointer {
        unsafe Unmanaged.passUnretained(self).toOpaque()
    }

    private static func of(_ pointer: UnsafeMutableRawPointer?) -> TLSContext {
        unsafe Unmanaged.fromOpaque(pointer.unsafelyUnwrapped).takeUnretainedValue()
    }

    /// Where this context's protocol stands in an ALPN list.
    func protocolIndex(in list: [UInt8]) -> Int? {
        var index = 0
        while index < list.count, !protocolList.isEmpty {
            if list[index...].starts(with: protocolList) { return index }
            index += 1 + Int(list[index])
        }
        return nil
    }

    // MARK: - Sessions

    /// Applies the settings that OpenSSL keeps for each session, also after a change of context.
    func configure(_ ssl: OpaquePointer) {
        let required = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT
        unsafe SSL_set_verify(ssl, verifiesPeer ? required : SSL_VERIFY_NONE, nil)
        unsafe SSL_ctrl(
            ssl, SSL_CTRL_SET_MIN_PROTO_VERSION, Int(options.minimumVersion.rawValue), nil)
        unsafe SSL_ctrl(
            ssl, SSL_CTRL_SET_MAX_PROTO_VERSION, Int(options.maximumVersion.rawValue), nil)
    }

    /// Whether the client of an established session would pass a handshake with this context.
    func admitsClient(of ssl: OpaquePointer) -> Bool {
        guard verifiesPeer else { return true }
        guard let leaf = unsafe SSL_get0_peer_certificate(ssl) else { return false }
        let chain = unsafe X509_STORE_CTX_new()
        defer {
            unsafe X509_STORE_CTX_free(chain)
            ERR_clear_error()
        }
        return unsafe X509_STORE_CTX_init(
            chain, SSL_CTX_get_cert_store(pointer), leaf, SSL_get_peer_cert_chain(ssl)) == 1
            && X509_STORE_CTX_set_default(chain, "ssl_client") == 1 && verify(chain)
    }

    private func verify(_ chain: OpaquePointer?) -> Bool {
        guard unsafe X509_verify_cert(chain) == 1 else { return false }
        let name = unsafe Certificate.commonName(of: X509_STORE_CTX_get0_cert(chain))
        if options.allows(commonName: name) { return true }
        unsafe X509_STORE_CTX_set_error(chain, X509_V_ERR_CERT_REJECTED)
        return false
    }
}
