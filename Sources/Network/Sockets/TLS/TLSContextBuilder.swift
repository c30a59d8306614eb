import COpenSSL

/// Fills in an `SSL_CTX` while ``TLSContext`` is initialized, before another thread can see it.
@safe struct TLSContextBuilder {
    let pointer: OpaquePointer
    let options: TLSOptions

    /// The maximum amount of ciphertext read with one system call.
    private static let readAheadBytes = 64 << 10

    func configureProtocol() throws(TLSError) {
        unsafe SSL_CTX_set_options(pointer, WEED_SSL_OP_NO_RENEGOTIATION | WEED_SSL_OP_NO_TICKET)
        // Many peers close without `close_notify`. That is tolerated, because the framing of
        // HTTP/2, Raft and HTTP bodies with a length or chunks reveals truncation.
        unsafe SSL_CTX_set_options(pointer, WEED_SSL_OP_IGNORE_UNEXPECTED_EOF)
        unsafe SSL_CTX_set_num_tickets(pointer, 0)
        unsafe SSL_CTX_ctrl(pointer, SSL_CTRL_SET_SESS_CACHE_MODE, Int(SSL_SESS_CACHE_OFF), nil)
        unsafe SSL_CTX_ctrl(
            pointer, SSL_CTRL_MODE, Int(SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN), nil)
        unsafe SSL_CTX_ctrl(pointer, SSL_CTRL_SET_READ_AHEAD, 1, nil)
        unsafe SSL_CTX_set_default_read_buffer_len(pointer, Self.readAheadBytes)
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

    func present(_ chain: [Certificate]) throws(TLSError) {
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

    func trust(_ authorities: [Certificate]) throws(TLSError) {
        let store = unsafe SSL_CTX_get_cert_store(pointer)
        // Every certificate in the CA file is a trust anchor, even an intermediate one.
        unsafe X509_STORE_set_flags(store, UInt(X509_V_FLAG_PARTIAL_CHAIN))
        guard authorities.allSatisfy({ unsafe X509_STORE_add_cert(store, $0.pointer) == 1 }),
            unsafe options.trust != .system || SSL_CTX_set_default_verify_paths(pointer) == 1
        else { throw TLSError(library: "cannot load the trusted certificates") }
        // Advertising the CA names keeps browsers from offering or prompting for unrelated
        // certificates.
        guard case .optional = options.trust else { return }
        guard authorities.allSatisfy({ unsafe SSL_CTX_add_client_CA(pointer, $0.pointer) == 1 })
        else { throw TLSError(library: "cannot load the trusted certificates") }
    }
}
