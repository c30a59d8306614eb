import HTTPServer
import Digests
import HTTPClient
package import Model
package import Sockets

/// The address of a bucket, and the credentials and TLS settings for it.
package struct S3Settings: Sendable {
    package let url: TierURL
    let signer: Signer
    let storageClass: String?
    let tls: TLSContext?
    /// An unusable proxy fails the requests, so that another program's variable cannot keep a server from starting.
    let tunnel: Result<Tunnel?, TierError>
    /// What precedes every key: nothing, or a path that ends in a slash.
    package var folder = ""
    /// Whether the store announces an expiry for objects that no rule deletes.
    package var ignoresExpiry = false

    /// Creates settings that trust `authorities`, or else those of the system.
    package init(
        url: TierURL, signer: Signer, storageClass: String? = nil, authorities: PEMFile? = nil,
        environment: [String: String] = [:]
    ) throws(TLSError) {
        self.url = url
        self.signer = signer
        self.storageClass = storageClass
        var options = TLSOptions(
            side: .client, identity: nil, trust: authorities.map { .authorities($0) } ?? .system)
        options.verifiesHost = true
        options.plaintextRemedy = "check tier.url"
        options.trustRemedy =
            authorities == nil ? "check tier.url, or set tier.ca" : "check tier.url and tier.ca"
        tunnel = Result { () throws(TierError) in
            try ProxyChoice(environment: environment).tunnel(to: url)
        }
        tls = url.isSecure ? try TLSContext(options) : nil
    }
}

/// A client of one S3-compatible bucket, whose settings can be replaced at any time.
///
/// It uses four requests that every store has, and trusts neither ETags nor checksum headers.
package struct S3Client: TierStore {
    /// The size limit for one page of a listing, which holds a thousand objects with the longest
    /// keys.
    private static let pageBytes = 8 << 20

    private let transport: S3Transport
    private let policy: RetryPolicy

    /// Creates a client; `onWait` gets a message now and then while jobs wait for the store.
    package init(
        _ settings: S3Settings? = nil, onWait: @escaping @Sendable (String) -> Void = { _ in }
    ) {
        transport = S3Transport(onWait: onWait)
        policy = RetryPolicy(nil)
        apply(settings)
    }

    /// Creates a client for one job, which shares the settings and connections of another.
    package init(like other: S3Client, _ patience: JobPatience) {
        transport = other.transport
        policy = RetryPolicy(patience)
    }

    package var location: String? { transport.settings.map { "\($0.url)/\($0.folder)" } }
    package var folder: String { transport.settings?.folder ?? "" }
    package var settingsVersion: Int { transport.settingsVersion }
    package var traffic: TierTraffic { transport.traffic }

    package func apply(_ settings: S3Settings?) { transport.apply(settings) }

    package func close() { transport.close() }

    package func waiting(_ patience: JobPatience) -> any TierStore {
        S3Client(like: self, patience)
    }

    package func put(_ key: String, _ bytes: [UInt8]) throws(TierError) -> TierFacts {
        var request = S3Request(method: "PUT", key: key, body: bytes)
        request.headers = [
            "content-md5": Base64.encode(HashFunction.md5.digest(bytes)),
            "content-type": "application/octet-stream",
        ]
        request.headers["x-amz-storage-class"] = transport.settings?.storageClass
        return try transport.send(request, policy) {
            TierFacts(expiry: Self.expiry(in: $0.head, $1))
        }
    }

    /// Describes an announced expiry; of the store's text, only a valid date is repeated.
    private static func expiry(in head: ResponseHead, _ settings: S3Settings) -> String? {
        guard !settings.ignoresExpiry, let header = head.header("x-amz-expiration") else {
            return nil
        }
        let date = header.split(separator: "\"" as Character).first {
            HTTPDate.parse(String($0)) != nil
        }
        return "a lifecycle rule of \(settings.url) is going to delete the objects"
            + (date.map { " on \($0)" } ?? "")
            + ": remove that rule, or set tier.ignore_expiry if it expires only noncurrent versions"
    }

    package func read(_ key: String, at offset: UInt64, into buffer: UnsafeMutableRawBufferPointer)
        throws(TierError) -> TierFacts
    {
        let count = buffer.count
        let end = offset + UInt64(buffer.count)
        let request = S3Request(
            method: "GET", key: key, headers: ["range": "bytes=\(offset)-\(end - 1)"],
            responseLimit: count)
        let (bytes, facts) = try transport.send(request, policy) {
            response, settings throws(TierError) in
            let url = settings.url
            // The header has the form `bytes 0-9/100`. A store omits it if it sends the whole
            // object.
            let range = response.head.header("content-range")?.split(separator: "/" as Character)
            let size = range?.last.flatMap { UInt64($0) }
            if let size, size < end {
                throw TierError(.missing, "it has only \(size) bytes in \(url)")
            }
            guard response.body.count == count,
                range == nil ? offset == 0 : range?.first == "bytes \(offset)-\(end - 1)"
            else {
                throw TierError(
                    .unavailable, "\(url) did not answer with the range that was asked for")
            }
            return (
                response.body,
                TierFacts(size: size, expiry: Self.expiry(in: response.head, settings))
            )
        }
        unsafe bytes.withUnsafeBytes { unsafe buffer.copyMemory(from: $0) }
        return facts
    }

    package func list(prefix: String, _ body: (ListedObject) -> Void) throws(TierError) {
        var request = S3Request(
            method: "GET", query: ["list-type": "2", "prefix": prefix],
            responseLimit: Self.pageBytes)
        // A store that repeats a continuation token would keep this loop running forever.
        var tokens: Set<String> = []
        while true {
            let (page, folder) = try transport.send(request, policy) {
                response, settings throws(TierError) in
                guard let page = ListingPage(response.body),
                    page.continuation.map(tokens.contains) != true
                else {
                    throw TierError(
                        .unavailable,
                        "\(settings.url) did not answer with a list of objects: check that tier.url names a bucket"
                    )
                }
                return (page, settings.folder)
            }
            for object in page.objects where object.key.hasPrefix(folder) {
                body(
                    ListedObject(
                        key: String(object.key.dropFirst(folder.count)), size: object.size,
                        isArchived: object.isArchived))
            }
            guard let token = page.continuation else { return }
            tokens.insert(token)
            request.query["continuation-token"] = token
        }
    }

    /// Deletes an object, if it exists.
    package func delete(_ key: String) throws(TierError) {
        do {
            try transport.send(S3Request(method: "DELETE", key: key), policy) { _, _ in }
        } catch {
            guard error.kind == .missing else { throw error }
        }
    }
}
