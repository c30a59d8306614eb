import COpenSSL

/// A reason for which a peer would reject a certificate chain.
package struct ChainFlaw: Sendable, Equatable {
    /// What is wrong, and what to do.
    package let text: String
    /// The code of OpenSSL's verifier.
    package let code: CInt
    /// The `notBefore` or `notAfter` time that the certificate violates; 0 for other kinds of flaw.
    ///
    /// It is stored so that two certificates that expired at different times have unequal flaws.
    fileprivate var date: Int64 = 0

    /// Whether no trusted authority has signed the chain.
    package var isUntrusted: Bool {
        code == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT || code == X509_V_ERR_CERT_SIGNATURE_FAILURE
    }
    /// Whether the common name is not among the allowed ones.
    package var isExcludedName: Bool { code == X509_V_ERR_CERT_REJECTED }
    /// Whether the certificate does not name the host.
    package var isHostMismatch: Bool { code == X509_V_ERR_HOSTNAME_MISMATCH }
    /// Whether a certificate has expired or is not valid yet.
    package var concernsDates: Bool { date != 0 }
}

/// Verifies this process's own certificate chain as a peer will during a handshake.
///
/// Unlike a handshake, it continues after the first flaw, so that a known flaw cannot hide a new one.
@safe package final class ChainVerifier {
    private let side: TLSOptions.Side
    private let trust: TLSOptions.Trust
    private var flaws: [ChainFlaw] = []

    private init(side: TLSOptions.Side, trust: TLSOptions.Trust) {
        self.side = side
        self.trust = trust
    }

    /// Returns why a peer with the trust and allowed names of `peer` would reject a chain.
    ///
    /// - Parameters:
    ///   - file: The certificate, followed by its intermediates.
    ///   - peer: The other end. If it trusts no particular authority, any issuer is accepted.
    ///   - host: The name that the peer dials and verifies, if any.
    package static func flaws(
        of file: PEMFile, seenBy peer: TLSOptions, host: String? = nil
    ) throws(TLSError) -> [ChainFlaw] {
        let chain = try Certificate.all(in: file)
        let verifier = ChainVerifier(
            side: peer.side == .server ? .client : .server, trust: peer.trust)
        try verifier.verify(chain)
        if case let name = chain[0].summary.commonName, !peer.allows(commonName: name) {
            verifier.add(
                X509_V_ERR_CERT_REJECTED,
                "its common name \(name.debugDescription) is not allowed: add it to allowed_commonNames"
            )
        }
        if let host, !chain[0].isValid(forHost: host) {
            verifier.add(
                X509_V_ERR_HOSTNAME_MISMATCH,
                "\(host) is not among its subject alternative names: issue it for that host too"
            )
        }
        return verifier.flaws
    }

    private func verify(_ chain: [Certificate]) throws(TLSError) {
        let peer = try TLSContext(TLSOptions(side: .client, identity: nil, trust: trust))
        let intermediates = unsafe OPENSSL_sk_new_null()
        let context = unsafe X509_STORE_CTX_new()
        defer {
            unsafe X509_STORE_CTX_free(context)
            unsafe OPENSSL_sk_free(intermediates)
            ERR_clear_error()
            withExtendedLifetime((chain, peer)) {}
        }
        guard chain.allSatisfy({ unsafe OPENSSL_sk_push(intermediates, .init($0.pointer)) > 0 }),
            unsafe peer.prepareVerification(context, of: chain[0].pointer, intermediates, as: side),
            unsafe X509_STORE_CTX_set_ex_data(context, 0, Unmanaged.passUnretained(self).toOpaque())
                == 1
        else { throw TLSError(library: "cannot verify a certificate") }
        unsafe X509_STORE_CTX_set_verify_cb(context) { isValid, context in
            if isValid != 1 {
                unsafe Unmanaged<ChainVerifier>.fromOpaque(X509_STORE_CTX_get_ex_data(context, 0))
                    .takeUnretainedValue().recordError(of: context)
            }
            return 1
        }
        if unsafe X509_verify_cert(context) != 1 { unsafe recordError(of: context) }
    }

    private func recordError(of context: OpaquePointer?) {
        let code = unsafe X509_STORE_CTX_get_error(context)
        let reason = unsafe String(cString: X509_verify_cert_error_string(Int(code)))
        guard let pointer = unsafe X509_STORE_CTX_get_current_cert(context),
            unsafe X509_up_ref(pointer) == 1
        else { return add(code, reason) }
        let certificate = unsafe Certificate(owning: pointer)
        let summary = certificate.summary
        let isLeaf = unsafe X509_STORE_CTX_get_error_depth(context) == 0
        let subject = isLeaf ? "it" : "its issuer \(summary.commonName.debugDescription)"
        let issuer = certificate.issuerName.debugDescription
        switch code {
        case X509_V_ERR_CERT_HAS_EXPIRED:
            add(code, "\(subject) has expired: renew it", date: summary.notAfter)
        case X509_V_ERR_CERT_NOT_YET_VALID:
            add(
                code, "\(subject) is not valid yet: wait, or check the clock",
                date: summary.notBefore)
        case X509_V_ERR_INVALID_PURPOSE:
            add(
                code,
                "\(subject) is not issued for use by a \(side): it needs the extended key usage "
                    + "\(side)Auth and the key usage \(isLeaf ? "digitalSignature" : "keyCertSign")"
            )
        case X509_V_ERR_CERT_SIGNATURE_FAILURE:
            add(
                code,
                "\(subject) was not signed by the first authority named \(issuer): if several have "
                    + "that name, issue it with an authority key identifier")
        case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT, X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY,
            X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE, X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT,
            X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
            guard trust != .unverified else { return }
            add(
                X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT,
                "its issuer \(issuer) is not trusted: append the intermediates to the certificate, or "
                    + "add the authority to the CA file")
        default: add(code, "\(subject) cannot be verified: \(reason)")
        }
    }

    private func add(_ code: CInt, _ text: String, date: Int64 = 0) {
        let flaw = ChainFlaw(text: text, code: code, date: date)
        if !flaws.contains(flaw) { flaws.append(flaw) }
    }
}
