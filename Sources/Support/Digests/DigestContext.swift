import COpenSSL
import Locks

/// A pooled OpenSSL digest context (`EVP_MD_CTX`).
///
/// Creating a context requires looking up the algorithm by name, so contexts are reused.
@safe final class DigestContext: @unchecked Sendable {
    // `@unchecked`: only the caller that took the context from the pool (`idle`) uses it.

    /// The maximum number of idle contexts, of a few hundred bytes each, per hash function.
    private static let idleLimit = 64
    private static let idle = Mutex(
        [[DigestContext]](repeating: [], count: HashFunction.allCases.count))

    private let function: HashFunction
    private let state: OpaquePointer

    private init(_ function: HashFunction) {
        guard let state = unsafe EVP_MD_CTX_new() else {
            fatalError("no memory for a digest")
        }
        let name =
            switch function {
            case .md5: "MD5"
            case .sha1: "SHA1"
            case .sha256: "SHA256"
            case .sha384: "SHA384"
            case .sha512: "SHA512"
            }
        let algorithm = unsafe EVP_MD_fetch(nil, name, nil)
        guard unsafe algorithm != nil, unsafe EVP_DigestInit_ex(state, algorithm, nil) == 1 else {
            fatalError("the OpenSSL of this machine does not offer \(name)")
        }
        // The context holds its own reference to the algorithm.
        unsafe EVP_MD_free(algorithm)
        self.function = function
        unsafe self.state = state
    }

    deinit { unsafe EVP_MD_CTX_free(state) }

    /// Returns a reset context from the pool, or a new one.
    static func take(_ function: HashFunction) -> DigestContext {
        idle.withLock { $0[function.rawValue].popLast() } ?? DigestContext(function)
    }

    /// Resets the context and returns it to the pool.
    func giveBack() {
        // Passing `nil` reinitializes the context with its current algorithm.
        guard unsafe EVP_DigestInit_ex(state, nil, nil) == 1 else { return }
        DigestContext.idle.withLock { idle in
            if idle[function.rawValue].count < DigestContext.idleLimit {
                idle[function.rawValue].append(self)
            }
        }
    }

    func update(_ bytes: RawSpan) {
        let status = unsafe bytes.withUnsafeBytes {
            unsafe EVP_DigestUpdate(state, $0.baseAddress, $0.count)
        }
        precondition(status == 1, "a digest takes any bytes")
    }

    /// Returns the digest, after which only `giveBack()` may be called.
    func finish() -> [UInt8] {
        unsafe [UInt8](unsafeUninitializedCapacity: function.digestBytes) { buffer, count in
            let status = unsafe EVP_DigestFinal_ex(state, buffer.baseAddress, nil)
            precondition(status == 1, "a digest has an end")
            count = function.digestBytes
        }
    }
}

/// Compares two secrets in constant time, so that timing can reveal only their lengths.
public func areEqual(_ one: [UInt8], _ other: [UInt8]) -> Bool {
    guard one.count == other.count else { return false }
    return unsafe CRYPTO_memcmp(one, other, one.count) == 0
}
