import COpenSSL
import CPosix
import Glibc

/// A certificate's name and validity period, for status reports.
public struct CertificateSummary: Sendable, Equatable {
    /// The subject's common name; empty if it has none.
    public let commonName: String
    /// The start of its validity, in seconds since the Unix epoch.
    public let notBefore: Int64
    /// The end of its validity, in seconds since the Unix epoch.
    public let notAfter: Int64

    /// Returns whether less than 14 days are left; short-lived certificates count only in their last tenth.
    package func expiresSoon(now: Int64) -> Bool {
        notAfter - now < min(14 * 86_400, (notAfter - notBefore) / 10)
    }
}

/// An X.509 certificate.
@safe final class Certificate {
    let pointer: OpaquePointer

    /// Takes ownership of one OpenSSL reference to `pointer`.
    init(owning pointer: OpaquePointer) { unsafe self.pointer = pointer }

    deinit { unsafe X509_free(pointer) }

    /// Parses all certificates of a file; throws if there is none or any is damaged.
    static func all(in file: PEMFile) throws(TLSError) -> [Certificate] {
        ERR_clear_error()
        var found: [Certificate] = []
        unsafe file.withReader { reader in
            while let next = unsafe PEM_read_bio_X509(reader, nil, { _, _, _, _ in -1 }, nil) {
                found.append(unsafe Certificate(owning: next))
            }
        }
        guard ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE else {
            throw TLSError(library: "\(file) holds a damaged certificate")
        }
        ERR_clear_error()
        guard !found.isEmpty else { throw TLSError("\(file) holds no PEM certificate") }
        return found
    }

    var summary: CertificateSummary {
        unsafe CertificateSummary(
            commonName: Certificate.commonName(of: pointer) ?? "",
            notBefore: Certificate.seconds(X509_get0_notBefore(pointer)),
            notAfter: Certificate.seconds(X509_get0_notAfter(pointer)))
    }

    func hasIssued(_ other: Certificate) -> Bool {
        unsafe X509_check_issued(pointer, other.pointer) == X509_V_OK
    }

    /// The common name of the issuer; empty if it has none.
    var issuerName: String {
        unsafe Certificate.commonName(in: X509_get_issuer_name(pointer)) ?? ""
    }

    /// The OpenSSL flags for matching a host name.
    ///
    /// As in SeaweedFS, only the subject alternative names count, and partial wildcards do not
    /// match.
    static let hostFlags = UInt32(
        X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS)

    /// Returns a host as certificates spell it: without an IPv6 zone or a final dot.
    static func name(ofHost host: String) -> String {
        guard IPAddress(host) == nil else { return String(host.prefix { $0 != "%" }) }
        return host.hasSuffix(".") ? String(host.dropLast()) : host
    }

    func isValid(forHost host: String) -> Bool {
        let name = Certificate.name(ofHost: host)
        guard IPAddress(host) == nil else { return unsafe X509_check_ip_asc(pointer, name, 0) == 1 }
        return unsafe X509_check_host(pointer, name, 0, Certificate.hostFlags, nil) == 1
    }

    /// The last common name of the subject, which is the one that SeaweedFS compares.
    static func commonName(of certificate: OpaquePointer?) -> String? {
        unsafe commonName(in: X509_get_subject_name(certificate))
    }

    private static func commonName(in subject: OpaquePointer?) -> String? {
        var index: CInt = -1
        while case let next = unsafe X509_NAME_get_index_by_NID(subject, NID_commonName, index),
            next >= 0
        {
            index = next
        }
        guard index >= 0 else { return nil }
        var text: UnsafeMutablePointer<UInt8>? = nil
        let count = unsafe ASN1_STRING_to_UTF8(
            &text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)))
        guard count >= 0 else { return nil }
        defer { unsafe CRYPTO_free(text, nil, 0) }
        return unsafe String(
            decoding: UnsafeBufferPointer(start: text, count: Int(count)), as: UTF8.self)
    }

    private static func seconds(_ time: UnsafePointer<ASN1_TIME>?) -> Int64 {
        var parts = unsafe tm()
        guard unsafe ASN1_TIME_to_tm(time, &parts) == 1 else { return 0 }
        return Int64(unsafe timegm(&parts))
    }
}

@safe final class PrivateKey {
    let pointer: OpaquePointer

    /// Takes ownership of one OpenSSL reference to `pointer`.
    init(owning pointer: OpaquePointer) { unsafe self.pointer = pointer }

    /// Parses the first private key of a file; throws instead of prompting if the key is encrypted.
    convenience init(_ file: PEMFile) throws(TLSError) {
        var key: OpaquePointer? = nil
        unsafe file.withReader {
            unsafe key = PEM_read_bio_PrivateKey($0, nil, { _, _, _, _ in -1 }, nil)
        }
        ERR_clear_error()
        guard let key = unsafe key else {
            throw TLSError("\(file) holds no unencrypted PEM private key")
        }
        unsafe self.init(owning: key)
    }

    deinit { unsafe EVP_PKEY_free(pointer) }

    func belongs(to certificate: Certificate) -> Bool {
        defer { ERR_clear_error() }
        return unsafe X509_check_private_key(certificate.pointer, pointer) == 1
    }
}

extension PEMFile {
    /// Calls `body` with a BIO that reads the file's contents.
    fileprivate func withReader(_ body: (OpaquePointer?) -> Void) {
        // The newline is appended because OpenSSL rejects an empty buffer.
        unsafe (bytes + [0x0a]).withUnsafeBytes {
            let reader = unsafe BIO_new_mem_buf($0.baseAddress, CInt(clamping: $0.count))
            defer { unsafe BIO_free(reader) }
            unsafe body(reader)
        }
    }
}
