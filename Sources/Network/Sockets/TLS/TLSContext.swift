import COpenSSL

/// Validated certificates, trusted CAs and protocol settings, shared by any number of connections.
///
/// Sessions are never resumed, so that every connection is verified against the currently trusted
/// CAs.
@safe public final class TLSContext: Sendable {
    /// The options that the context was created from.
    public let options: TLSOptions
    /// The certificate that this side presents to its peers, if any.
    public let certificate: CertificateSummary?
    /// The certificate that expires first, among this side's certificate chain and the CA that
    /// issued it.
    public let firstToExpire: CertificateSummary?

    private let handle: Handle
    /// The ALPN name as it is sent: a length, then the name.
    let protocolList: [UInt8]

    /// Wraps the `SSL_CTX`, so that the compiler can check the rest of the class for `Sendable`.
    @safe private struct Handle: @unchecked Sendable {
        // `@unchecked`: only the thread in `init` changes the context, the pointer is private from
        // then on, and OpenSSL allows concurrent use of a context that is not changed.
        let pointer: OpaquePointer
    }

    private var pointer: OpaquePointer { unsafe handle.pointer }

    /// Parses and validates the certificates, key and settings; errors name the offending file.
    public init(_ options: TLSOptions) throws(TLSError) {
        var chain: [Certificate] = []
        var authorities: [Certificate] = []
        if let identity = options.identity { chain = try Certificate.all(in: identity.chain) }
        if let file = options.trust.file { authorities = try Certificate.all(in: file) }
        let method = unsafe options.side == .server ? TLS_server_method() : TLS_client_method()
        guard let pointer = unsafe SSL_CTX_new(method) else {
            throw TLSError(library: "cannot initialize OpenSSL")
        }
        handle = unsafe Handle(pointer: pointer)
        self.options = options
        protocolList = options.applicationProtocol.map { [UInt8($0.utf8.count)] + $0.utf8 } ?? []
        certificate = chain.first?.summary
        // The CA file may hold both a renewed CA and its predecessor; the later expiry applies.
        let issuer = authorities.filter { chain.last.map($0.hasIssued) ?? false }.map(\.summary)
            .max { $0.notAfter < $1.notAfter }
        firstToExpire = (chain.map(\.summary) + [issuer].compactMap(\.self))
            .min { $0.notAfter < $1.notAfter }
        let builder = unsafe TLSContextBuilder(pointer: pointer, options: options)
        try builder.configureProtocol()
        try builder.present(chain)
        try builder.trust(authorities)
        unsafe SSL_CTX_set_cert_verify_callback(
            pointer,
            { chain, own in
                let context = unsafe TLSContext.of(own)
                return unsafe !context.requiresPeer || context.verify(chain) ? 1 : 0
            }, unretained)
        if options.side == .server { installServerCallbacks() }
    }

    deinit { unsafe SSL_CTX_free(pointer) }

    /// Whether a handshake fails unless the peer has a trusted certificate.
    var requiresPeer: Bool {
        switch options.trust {
        case .unverified, .optional: false
        case .system, .authorities: true
        }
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

    /// An unretained pointer to `self` for OpenSSL callbacks; each session keeps its context alive.
    private var unretained: UnsafeMutableRawPointer {
        unsafe Unmanaged.passUnretained(self).toOpaque()
    }

    private static func of(_ pointer: UnsafeMutableRawPointer?) -> TLSContext {
        unsafe Unmanaged.fromOpaque(pointer.unsafelyUnwrapped).takeUnretainedValue()
    }

    /// Returns the byte offset of this context's protocol in an ALPN list.
    func protocolIndex(in list: [UInt8]) -> Int? {
        var index = 0
        while index < list.count, !protocolList.isEmpty {
            if list[index...].starts(with: protocolList) { return index }
            index += 1 + Int(list[index])
        }
        return nil
    }

    // MARK: - Sessions

    /// A new `SSL`, which the caller frees.
    func makeSession() -> OpaquePointer? {
        guard let ssl = unsafe SSL_new(pointer) else { return nil }
        unsafe configure(ssl)
        return unsafe ssl
    }

    /// Moves a session to this context during its handshake; false if OpenSSL fails.
    func adopt(_ ssl: OpaquePointer) -> Bool {
        guard unsafe SSL_set_SSL_CTX(ssl, pointer) != nil else { return false }
        unsafe configure(ssl)
        return true
    }

    /// Applies the per-session settings, which `SSL_set_SSL_CTX` does not take from a new context.
    private func configure(_ ssl: OpaquePointer) {
        let asked = options.trust == .unverified ? SSL_VERIFY_NONE : SSL_VERIFY_PEER
        unsafe SSL_set_verify(
            ssl, requiresPeer ? asked | SSL_VERIFY_FAIL_IF_NO_PEER_CERT : asked, nil)
        unsafe SSL_ctrl(
            ssl, SSL_CTRL_SET_MIN_PROTO_VERSION, Int(options.minimumVersion.rawValue), nil)
        unsafe SSL_ctrl(
            ssl, SSL_CTRL_SET_MAX_PROTO_VERSION, Int(options.maximumVersion.rawValue), nil)
    }

    /// Whether the client of an established session has a certificate that this context trusts.
    func trustsClient(of ssl: OpaquePointer) -> Bool {
        guard options.trust != .unverified, let leaf = unsafe SSL_get0_peer_certificate(ssl) else {
            return false
        }
        let chain = unsafe X509_STORE_CTX_new()
        defer {
            unsafe X509_STORE_CTX_free(chain)
            ERR_clear_error()
        }
        return unsafe prepareVerification(
            chain, of: leaf, SSL_get_peer_cert_chain(ssl), as: .client)
            && verify(chain)
    }

    /// Sets up an `X509_STORE_CTX` as a handshake does; returns false if OpenSSL fails.
    func prepareVerification(
        _ verification: OpaquePointer?, of leaf: OpaquePointer, _ intermediates: OpaquePointer?,
        as side: TLSOptions.Side
    ) -> Bool {
        let store = unsafe SSL_CTX_get_cert_store(pointer)
        guard unsafe X509_STORE_CTX_init(verification, store, leaf, intermediates) == 1 else {
            return false
        }
        unsafe X509_VERIFY_PARAM_set_auth_level(
            X509_STORE_CTX_get0_param(verification), SSL_CTX_get_security_level(pointer))
        let purpose = side == .client ? "ssl_client" : "ssl_server"
        return unsafe X509_STORE_CTX_set_default(verification, purpose) == 1
    }

    private func verify(_ chain: OpaquePointer?) -> Bool {
        guard unsafe X509_verify_cert(chain) == 1 else { return false }
        let name = unsafe Certificate.commonName(of: X509_STORE_CTX_get0_cert(chain))
        if options.allows(commonName: name) { return true }
        unsafe X509_STORE_CTX_set_error(chain, X509_V_ERR_CERT_REJECTED)
        return false
    }
}
