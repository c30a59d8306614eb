/// The cryptographic hash functions, implemented by OpenSSL.
public enum HashFunction: Int, CaseIterable, Sendable {
    /// A 16-byte digest, for compatibility checksums only and not for security.
    case md5
    /// A 20-byte digest, for compatibility checksums only and not for security.
    case sha1
    /// A 32-byte digest.
    case sha256
    /// A 48-byte digest.
    case sha384
    /// A 64-byte digest.
    case sha512

    /// The digest of `bytes`.
    public func digest(_ bytes: [UInt8]) -> [UInt8] { unsafe digest(bytes.span.bytes) }

    /// The digest of `bytes`.
    public func digest(_ bytes: RawSpan) -> [UInt8] {
        let context = DigestContext.take(self)
        defer { context.giveBack() }
        context.update(bytes)
        return context.finish()
    }

    /// Returns the message authentication code (HMAC, RFC 2104) of `bytes` under `key`.
    public func code(for bytes: [UInt8], key: [UInt8]) -> [UInt8] {
        let key = key.count > blockBytes ? digest(key) : key
        return digest(digest(bytes, after: key, paddedWith: 0x36), after: key, paddedWith: 0x5c)
    }

    /// Verifies that `code` is the HMAC of `bytes` under `key`, with a constant-time comparison.
    public func isCode(_ code: [UInt8], for bytes: [UInt8], key: [UInt8]) -> Bool {
        areEqual(code, self.code(for: bytes, key: key))
    }

    private func digest(_ bytes: [UInt8], after key: [UInt8], paddedWith value: UInt8) -> [UInt8] {
        var block = InlineArray<128, UInt8>(repeating: value)
        for index in key.indices { block[index] ^= key[index] }
        let context = DigestContext.take(self)
        defer { context.giveBack() }
        unsafe context.update(block.span.extracting(first: blockBytes).bytes)
        unsafe context.update(bytes.span.bytes)
        return context.finish()
    }

    private var blockBytes: Int {
        switch self {
        case .md5, .sha1, .sha256: 64
        case .sha384, .sha512: 128
        }
    }

    var digestBytes: Int {
        switch self {
        case .md5: 16
        case .sha1: 20
        case .sha256: 32
        case .sha384: 48
        case .sha512: 64
        }
    }
}

/// An incremental hasher for a function that is chosen at run time.
package final class RunningDigest {
    private let context: DigestContext

    package init(_ function: HashFunction) { context = .take(function) }

    deinit { context.giveBack() }

    package func update(_ bytes: RawSpan) { context.update(bytes) }

    /// Returns the digest, after which the hasher must not be used.
    package func finish() -> [UInt8] { context.finish() }
}

/// An incremental MD5 hasher.
public struct MD5: ~Copyable, Sendable {
    private let context = DigestContext.take(.md5)

    /// Creates a hasher with no input.
    public init() {}

    deinit { context.giveBack() }

    /// Appends `bytes` to the input.
    public mutating func update(_ bytes: RawSpan) { context.update(bytes) }

    /// Appends `bytes` to the input.
    public mutating func update(_ bytes: [UInt8]) { unsafe context.update(bytes.span.bytes) }

    /// Returns the 16-byte digest.
    public consuming func finish() -> [UInt8] { context.finish() }
}
