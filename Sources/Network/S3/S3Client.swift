import Digests
import HTTPClient
package import Model
package import Sockets

/// The address of a bucket, and the credentials and TLS settings for it.
package struct S3Settings: Sendable {
    package let url: BucketURL
    let signer: Signer
    let storageClass: String?
    let tls: TLSContext?

    /// Creates settings that trust `authorities`, or else those of the system.
    package init(
        url: BucketURL, signer: Signer, storageClass: String? = nil, authorities: PEMFile? = nil
    ) throws(TLSError) {
        self.url = url
        self.signer = signer
        self.storageClass = storageClass
        var options = TLSOptions(
            side: .client, identity: nil, trust: authorities.map { .authorities($0) } ?? .system)
        options.verifiesHost = true
        options.plaintextRemedy = "check tier.url"
        tls = url.isSecure ? try TLSContext(options) : nil
    }
}

/// A client of one S3-compatible bucket, whose settings can be replaced at any time.
///
/// It uses four requests that every store has, and trusts neither ETags nor checksum headers.
package struct S3Client: ObjectStore {
    /// The size limit for one page of a listing, which holds a thousand objects with the longest
    /// keys.
    private static let pageBytes = 8 << 20

    private let transport = S3Transport()

    package init(_ settings: S3Settings? = nil) { apply(settings) }

    package var location: String? { transport.settings.map { "\($0.url)" } }
    package var traffic: ObjectTraffic { transport.traffic }

    package func apply(_ settings: S3Settings?) { transport.apply(settings) }

    package func close() { transport.close() }

    package func put(_ key: String, _ bytes: [UInt8], isCancelled: () -> Bool) throws(ObjectError) {
        var request = S3Request(method: "PUT", key: key, body: bytes)
        request.headers = [
            "content-md5": Base64.encode(HashFunction.md5.digest(bytes)),
            "content-type": "application/octet-stream",
        ]
        request.headers["x-amz-storage-class"] = transport.settings?.storageClass
        try transport.send(request, .long, isCancelled: isCancelled) {
            response, url throws(ObjectError) in
            guard response.head.header("x-amz-expiration") != nil else { return }
            throw ObjectError(
                .refused, "a life-cycle rule of \(url) would delete the objects: remove that rule")
        }
    }

    package func read(_ key: String, at offset: UInt64, into buffer: UnsafeMutableRawBufferPointer)
        throws(ObjectError)
    {
        let count = buffer.count
        let end = offset + UInt64(buffer.count)
        let request = S3Request(
            method: "GET", key: key, headers: ["range": "bytes=\(offset)-\(end - 1)"],
            responseLimit: count)
        let bytes = try transport.send(request) { response, url throws(ObjectError) in
            // The header has the form `bytes 0-9/100`. A store omits it if it sends the whole
            // object.
            let range = response.head.header("content-range")?.split(separator: "/" as Character)
            if let size = range?.last.flatMap({ UInt64($0) }), size < end {
                throw ObjectError(.missing, "it has only \(size) bytes in \(url)")
            }
            guard response.body.count == count,
                range == nil ? offset == 0 : range?.first == "bytes \(offset)-\(end - 1)"
            else {
                throw ObjectError(
                    .unavailable, "\(url) did not answer with the range that was asked for")
            }
            return response.body
        }
        unsafe bytes.withUnsafeBytes { unsafe buffer.copyMemory(from: $0) }
    }

    package func list(prefix: String, _ body: (ListedObject) -> Void) throws(ObjectError) {
        var request = S3Request(
            method: "GET", query: ["list-type": "2", "prefix": prefix],
            responseLimit: Self.pageBytes)
        // A store that repeats a continuation token would keep this loop running forever.
        var tokens: Set<String> = []
        while true {
            let page = try transport.send(request) { response, url throws(ObjectError) in
                guard let page = ListingPage(response.body),
                    page.continuation.map(tokens.contains) != true
                else {
                    throw ObjectError(
                        .unavailable,
                        "\(url) did not answer with a list of objects: check that tier.url names a bucket"
                    )
                }
                return page
            }
            for object in page.objects { body(object) }
            guard let token = page.continuation else { return }
            tokens.insert(token)
            request.query["continuation-token"] = token
        }
    }

    /// Deletes an object, if it exists.
    package func delete(_ key: String) throws(ObjectError) {
        do {
            try transport.send(S3Request(method: "DELETE", key: key)) { _, _ in }
        } catch {
            guard error.kind == .missing else { throw error }
        }
    }
}
