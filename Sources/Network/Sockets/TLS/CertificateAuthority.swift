import COpenSSL
import Glibc

/// Issues P-256 certificates that are valid for both server and client authentication.
public struct CertificateAuthority {
    /// A certificate and its private key, as PEM text.
    public struct Issued: Sendable {
        /// The certificate.
        public let certificate: [UInt8]
        /// The key, unencrypted PKCS #8.
        public let key: [UInt8]
    }

    private let certificate: Certificate
    private let key: PrivateKey

    /// The number of seconds by which a new certificate is backdated, so that machines whose clocks
    /// are behind accept it.
    private static let backdating = 3600

    /// Creates the self-signed certificate and the key of a new CA.
    public static func create(name: String, days: Int) throws(TLSError) -> Issued {
        try sign(
            name: name, days: days, by: nil,
            extensions: [
                (NID_basic_constraints, "critical,CA:TRUE,pathlen:0"),
                (NID_key_usage, "critical,keyCertSign,cRLSign"),
            ])
    }

    /// Loads the CA whose certificate in `certificates` matches the key.
    public init(certificates: PEMFile, key file: PEMFile) throws(TLSError) {
        let key = try PrivateKey(file)
        guard let own = try Certificate.all(in: certificates).first(where: key.belongs),
            unsafe X509_check_ca(own.pointer) != 0
        else { throw TLSError("\(file) is not the key of a CA certificate in \(certificates)") }
        certificate = own
        self.key = key
    }

    /// The name and validity period of the CA's own certificate.
    public var summary: CertificateSummary { certificate.summary }

    /// Whether a certificate can name this host: an IP address, or a DNS name that may begin with `*.`.
    public static func isValidHost(_ host: String) -> Bool {
        if IPAddress(host) != nil { return !host.contains("%") }
        let name = host.hasPrefix("*.") ? host.utf8.dropFirst(2) : host.utf8[...]
        let labels = name.split(separator: 0x2e, omittingEmptySubsequences: false)
        let isDigit = { (byte: UInt8) in (0x30...0x39).contains(byte) }
        return name.count <= 253 && labels.last?.allSatisfy(isDigit) == false
            && labels.allSatisfy { label in
                (1...63).contains(label.count) && label.first != 0x2d
                    && label.allSatisfy {
                        (0x61...0x7a).contains($0 | 0x20) || isDigit($0) || $0 == 0x2d || $0 == 0x5f
                    }
            }
    }

    /// Issues a certificate with a new key; `hosts` become its alternative names.
    public func issue(name: String, hosts: [String], days: Int) throws(TLSError) -> Issued {
        if let host = hosts.first(where: { !CertificateAuthority.isValidHost($0) }) {
            throw TLSError("\(host.debugDescription) is neither a host name nor an IP address")
        }
        var extensions = [
            (NID_basic_constraints, "critical,CA:FALSE"),
            (NID_key_usage, "critical,digitalSignature"),
            (NID_ext_key_usage, "serverAuth,clientAuth"),
            (NID_authority_key_identifier, "keyid,issuer"),
        ]
        let names = hosts.map { (IPAddress($0) == nil ? "DNS:" : "IP:") + $0 }
        if !names.isEmpty {
            extensions.append((NID_subject_alt_name, names.joined(separator: ",")))
        }
        return try CertificateAuthority.sign(
            name: name, days: days, by: self, extensions: extensions)
    }

    private static func sign(
        name: String, days: Int, by issuer: CertificateAuthority?, extensions: [(CInt, String)]
    ) throws(TLSError) -> Issued {
        ERR_clear_error()
        func check(_ isDone: Bool) throws(TLSError) {
            guard isDone else { throw TLSError(library: "cannot create a certificate for \(name)") }
        }
        guard let newKey = unsafe weed_generate_p256_key(), let new = unsafe X509_new() else {
            throw TLSError(library: "cannot create a key")
        }
        let (key, made) = unsafe (PrivateKey(owning: newKey), Certificate(owning: new))
        let signer = issuer?.certificate ?? made
        try check(unsafe X509_set_version(new, Int(X509_VERSION_3)) == 1)
        try check(
            unsafe ASN1_INTEGER_set_uint64(X509_get_serialNumber(new), .random(in: 1 ... .max)) == 1
        )
        try check(
            unsafe X509_NAME_add_entry_by_NID(
                X509_get_subject_name(new), NID_commonName, MBSTRING_UTF8, name, -1, -1, 0) == 1)
        try check(unsafe X509_set_issuer_name(new, X509_get_subject_name(signer.pointer)) == 1)
        try check(unsafe X509_gmtime_adj(X509_getm_notBefore(new), -backdating) != nil)
        try check(
            unsafe X509_time_adj_ex(X509_getm_notAfter(new), CInt(clamping: days), 0, nil) != nil)
        try check(unsafe X509_set_pubkey(new, newKey) == 1)
        var context = unsafe X509V3_CTX()
        unsafe X509V3_set_ctx(&context, signer.pointer, new, nil, nil, 0)
        for (kind, value) in [(NID_subject_key_identifier, "hash")] + extensions {
            let entry = unsafe X509V3_EXT_nconf_nid(nil, &context, kind, value)
            defer { unsafe X509_EXTENSION_free(entry) }
            try check(unsafe entry != nil && X509_add_ext(new, entry, -1) == 1)
        }
        try check(unsafe X509_sign(new, (issuer?.key ?? key).pointer, EVP_sha256()) > 0)
        defer { withExtendedLifetime((key, made)) {} }
        return Issued(
            certificate: try unsafe text { unsafe PEM_write_bio_X509($0, new) },
            key: try unsafe text {
                unsafe PEM_write_bio_PrivateKey($0, newKey, nil, nil, 0, nil, nil)
            })
    }

    /// Returns the bytes that `write` writes to a memory BIO.
    private static func text(_ write: (OpaquePointer?) -> CInt) throws(TLSError) -> [UInt8] {
        let memory = unsafe BIO_new(BIO_s_mem())
        defer { unsafe BIO_free(memory) }
        guard unsafe write(memory) == 1 else { throw TLSError(library: "cannot encode PEM") }
        var bytes = [UInt8](repeating: 0, count: unsafe BIO_ctrl_pending(memory))
        let count = CInt(bytes.count)
        unsafe BIO_read(memory, &bytes, count)
        return bytes
    }
}
