import HTTPServer
import Model

/// AWS Signature Version 2, which boto3 puts into URLs by default, and older clients into a header.
struct LegacySignature {
    /// The beginning of an `Authorization` header of this version.
    static let scheme = "AWS "
    /// The parameter that marks a URL of this version.
    static let keyParameter = "AWSAccessKeyId"
    /// The parameters that the signature covers, which include all that choose the call.
    private static let signedParameters = Operation.subresources.union(
        ["partNumber", "versionId"] + S3Call.contentHeaders.map { "response-\($0)" })

    let isPresigned: Bool
    private let accessKey, signature: String
    /// The texts that clients put into the line for the time.
    private let times: [String]

    /// Reads the signature and checks its time, or returns `nil` if the request has none of this version.
    init?(_ call: S3Call, now: Int64) throws {
        if let key = call.query[Self.keyParameter] {
            guard let signature = call.query["Signature"],
                let expiry = call.query["Expires"].flatMap({ Int64($0) })
            else {
                throw S3Error(
                    .accessDenied, "a URL with AWSAccessKeyId needs Signature and Expires")
            }
            guard now < expiry else { throw S3Error.expired }
            isPresigned = true
            accessKey = key
            self.signature = signature
            times = ["\(expiry)"]
            return
        }
        guard let header = call["authorization"], header.hasPrefix(Self.scheme) else { return nil }
        let credential = header.dropFirst(Self.scheme.count)
        guard let colon = credential.lastIndex(of: ":") else {
            throw S3Error(.invalidArgument, "the header must be AWS <access key>:<signature>")
        }
        guard let second = (call["x-amz-date"] ?? call["date"]).flatMap(Self.second) else {
            throw S3Error(.accessDenied, "a signed request needs a valid Date or x-amz-date")
        }
        try SignatureClaim.checkClock(second, now: now)
        isPresigned = false
        accessKey = String(credential[..<colon])
        signature = String(credential[colon...].dropFirst())
        // AWS leaves the line empty beside `x-amz-date`, whereas MinIO still expects `Date` there.
        times = (call["x-amz-date"] == nil ? [] : [""]) + (call["date"].map { [$0] } ?? [])
    }

    /// Parses an HTTP date, whose zone clients also write as `+0000` or `UTC`.
    private static func second(_ date: String) -> Int64? {
        let zone = [" +0000", " -0000", " UTC"].first(where: date.hasSuffix)
        let text = zone.map { date.dropLast($0.count) + " GMT" } ?? date
        // S3 does not check the day of the week.
        let seconds = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"].compactMap {
            HTTPDate.parse($0 + text.dropFirst(3))
        }
        return seconds.first { $0 >= 0 }
    }

    /// Returns whether a value has the text of a further signed parameter.
    ///
    /// Values are signed without their encoding, so a URL's holder could otherwise get rid of a
    /// parameter by appending it to the one before.
    private static func hidesParameter(_ value: String) -> Bool {
        value.utf8.split(separator: UInt8(ascii: "&"), omittingEmptySubsequences: false).dropFirst()
            .contains { piece in
                let name = piece.prefix { $0 != UInt8(ascii: "=") }
                return signedParameters.contains(String(decoding: name, as: UTF8.self))
            }
    }

    /// Returns who has signed the request.
    func signer(of call: S3Call, _ keys: KeyRing) throws -> Identity {
        let headers = call.headers.items.filter { $0.name.hasPrefix("x-amz-") }.sorted(by: <)
        let content = [call["content-md5"] ?? "", call["content-type"] ?? ""]
        // A separator inside a parameter would let another set of headers have the same signature.
        guard headers.allSatisfy({ $0.name.utf8.allSatisfy(\.isTokenByte) }),
            !(headers.map(\.value) + content).contains(where: { $0.utf8.contains(0x0a) })
        else {
            throw S3Error.wrongSignature(of: call)
        }
        let parameters = call.query.items.filter { Self.signedParameters.contains($0.name) }
        guard !parameters.contains(where: { Self.hidesParameter($0.value) }) else {
            throw S3Error.wrongSignature(of: call, "the value of a parameter contains another one")
        }
        let query = parameters.sorted { $0.name < $1.name }
            .map { $1.isEmpty ? $0 : "\($0)=\($1)" }.joined(separator: "&")
        let bucket = call.bucket.map { "/\($0)" } ?? ""
        // The signed path always begins with the bucket, after which clients differ about a final slash.
        let paths =
            call.name.isEmpty
            ? [bucket + "/", bucket] : [(call.isVirtualHost ? bucket : "") + call.http.path]
        for time in times {
            let lines = ["\(call.http.method)"] + content + [time] + headers.map { "\($0):\($1)" }
            for path in paths {
                let text = (lines + [query.isEmpty ? path : "\(path)?\(query)"]).joined(
                    separator: "\n")
                if let owner = try keys.owner(of: accessKey, ifSigned: text, as: signature) {
                    return owner
                }
            }
        }
        let hasType = isPresigned && call.sentHeaders["content-type"] != nil
        throw S3Error.wrongSignature(
            of: call,
            hasType ? "a URL with Signature V2 must be signed for its Content-Type" : nil)
    }
}
