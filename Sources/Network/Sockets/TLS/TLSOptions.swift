/// The configuration of a ``TLSContext``.
public struct TLSOptions: Sendable, Equatable {
    /// Which end of a connection the context is for.
    public enum Side: Sendable {
        case server, client
    }

    /// Which certificates of peers are accepted.
    public enum Trust: Sendable, Equatable {
        /// A server requests no certificate, and a client accepts any certificate.
        case unverified
        /// Accepts certificates issued by the system's root CAs.
        case system
        /// Accepts certificates issued by a CA in the file.
        case authorities(PEMFile)
        /// A server requests a certificate but serves every client.
        ///
        /// A certificate issued by a CA in the file sets ``Connection/isPeerVerified``.
        case optional(PEMFile)

        var file: PEMFile? {
            switch self {
            case .authorities(let file), .optional(let file): file
            case .unverified, .system: nil
            }
        }
    }

    /// A supported protocol version.
    public enum Version: CInt, Sendable {
        case tls12 = 0x0303
        case tls13 = 0x0304
    }

    /// The end that the context is for.
    public var side: Side
    /// The certificate to present, followed by its intermediates, and its key.
    public var identity: TLSIdentity?
    /// Which peers are accepted.
    public var trust: Trust
    /// Whether a client checks that the certificate names the host that it dialed.
    public var verifiesHost = false
    /// The common names that a peer's certificate may have.
    ///
    /// If this list and `allowedSuffix` are both empty, every name is allowed.
    public var allowedNames: [String] = []
    /// Common names that end in this suffix are allowed too.
    public var allowedSuffix = ""
    /// The ALPN protocol name; if it is set, a client fails unless the server selects it.
    public var applicationProtocol: String?
    /// The oldest version allowed.
    public var minimumVersion = Version.tls12
    /// The newest version allowed.
    public var maximumVersion = Version.tls13
    /// IANA names of the cipher suites for TLS 1.2; empty for ECDHE with AES-GCM or ChaCha20.
    public var cipherSuites: [String] = []
    /// The advice to include in the error when a client finds that the server does not use TLS.
    package var plaintextRemedy: String?
    /// The advice for a peer's certificate that is not trusted, if the usual settings do not apply.
    package var trustRemedy: String?

    /// Options with the default versions and ciphers, and no restriction of names.
    public init(side: Side, identity: TLSIdentity?, trust: Trust) {
        self.side = side
        self.identity = identity
        self.trust = trust
    }

    func allows(commonName name: String?) -> Bool {
        if allowedNames.isEmpty, allowedSuffix.isEmpty { return true }
        guard let name = name?.utf8 else { return false }
        return allowedNames.contains { $0.utf8.elementsEqual(name) }
            || (!allowedSuffix.isEmpty
                && name.reversed().starts(with: allowedSuffix.utf8.reversed()))
    }
}

/// A certificate chain and its private key.
public struct TLSIdentity: Sendable, Equatable {
    /// The certificate, followed by its intermediates.
    public let chain: PEMFile
    let key: PEMFile

    /// Creates an identity; the files are not parsed until a ``TLSContext`` is created.
    public init(chain: PEMFile, key: PEMFile) {
        self.chain = chain
        self.key = key
    }
}

/// The contents of a PEM file.
///
/// Printing a value shows only the file's name, because the contents may include a private key.
public struct PEMFile: Sendable, Equatable, CustomStringConvertible {
    /// The file's name in error messages.
    public let description: String
    let bytes: [UInt8]

    /// Wraps PEM data; `name` identifies it in error messages.
    public init(name: String, bytes: [UInt8]) {
        description = name
        self.bytes = bytes
    }

    /// Whether another file has the same contents, whatever its name.
    package func hasContents(of other: PEMFile) -> Bool { bytes == other.bytes }
}
