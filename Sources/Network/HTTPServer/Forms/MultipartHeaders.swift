public import Bytes
import Model

/// The headers of a multipart part that affect an upload.
public struct MultipartHeaders: Sendable, Equatable {
    /// The file name as sent, with directories; empty for none.
    public var filename = ""
    /// The name of the form's field, which by default is read only if there is no file name.
    package private(set) var fieldName = ""
    /// The content type; empty for none.
    public var contentType = ""
    /// The part's `Content-Encoding`.
    package var coding = ContentCoding()
    /// The base64 MD5 the client computed; empty for none.
    public var contentMD5 = ""
    /// Whether the part has an `Idempotency-Key` header, as uploads from a SeaweedFS filer do.
    package var hasIdempotencyKey = false
    /// Why the part may not be fit to be stored as a file, if there is a reason.
    package var doubt: Doubt?
    private var hasDisposition = false
    private var hasStrayLine = false

    /// A property of a part that would make the stored file differ from the client's.
    package enum Doubt: Sendable {
        /// The data is base64 or the like, which RFC 7578 deprecates.
        case transferEncoding
        /// The name is declared to be in an unsupported character set.
        case nameCharset
        /// The name is not UTF-8, and was taken for Windows-1252.
        case guessedName

        /// Returns the error for an upload of the part, or `nil` if the doubt is unfounded.
        package func refusal(of request: HTTPRequest) -> MultipartError? {
            switch self {
            case .transferEncoding: return .transferEncoding
            case .nameCharset: return .nameCharset
            case .guessedName:
                let type = request.header("content-type") ?? ""
                guard MultipartParser.isForm(type.utf8.span),
                    let charset = MediaParameters.value(of: "charset", in: type.utf8.span)
                else { return nil }
                return EncodedText.decode([], charset: charset) == nil ? .nameCharset : nil
            }
        }
    }

    /// Whether these are the headers of a form's part (RFC 7578), rather than lines of a file.
    package var isWellFormed: Bool { hasDisposition && !hasStrayLine }

    /// Creates empty headers.
    public init() {}

    /// Parses header lines that end in LF or CRLF; a line that starts with whitespace continues the
    /// previous line.
    public init(block: ByteBuffer, readsFieldName: Bool = false) {
        let bytes = block.readableBytesUInt8Span
        var start = 0
        while start < bytes.count {
            var end = bytes.position(of: 0x0a, in: start..<bytes.count)
            var isFolded = false
            while end + 1 < bytes.count, bytes[end + 1] == 0x20 || bytes[end + 1] == 0x09 {
                end = bytes.position(of: 0x0a, in: end + 1..<bytes.count)
                isFolded = true
            }
            defer { start = end + 1 }
            let colon = bytes.position(of: 0x3a, in: start..<end)
            guard colon < end else {
                if end + 1 < bytes.count { hasStrayLine = true }
                continue
            }
            let name = bytes.extracting(start..<colon)
            let value = colon + 1..<(bytes[end - 1] == 0x0d ? end - 1 : end)
            if isFolded || bytes.position(of: 0x0d, in: value) < value.upperBound {
                let joined = value.map { bytes[$0] }.filter { $0 != 0x0d && $0 != 0x0a }
                take(name, joined.span, readsFieldName)
            } else {
                take(name, bytes.extracting(value), readsFieldName)
            }
        }
    }

    private mutating func take(_ name: Span<UInt8>, _ line: Span<UInt8>, _ readsFieldName: Bool) {
        let value = trimmed(line, line.indices)
        if matches(name, name.indices, "content-disposition") {
            hasDisposition = true
            takeName(MediaParameters.find("filename", in: line.extracting(value)))
            if filename.utf8.first == 0x3d { takeName(EncodedText.words(filename)) }
            if filename.isEmpty || readsFieldName {
                fieldName = MediaParameters.value(of: "name", in: line.extracting(value)) ?? ""
            }
        } else if matches(name, name.indices, "content-type") {
            contentType = text(line, value)
        } else if matches(name, name.indices, "content-encoding") {
            coding = ContentCoding(text(line, value))
        } else if matches(name, name.indices, "content-md5") {
            contentMD5 = text(line, value)
        } else if matches(name, name.indices, "idempotency-key") {
            hasIdempotencyKey = true
        } else if matches(name, name.indices, "content-transfer-encoding") {
            let plain = ["binary", "8bit", "7bit", "8-bit", "7-bit", "identity", ""]
            let isEncoded = !plain.contains(text(line, value).lowercased())
            if isEncoded, doubt != .nameCharset { doubt = .transferEncoding }
        }
    }

    /// Sets the file name from the value of a parameter, if there is one.
    package mutating func takeName(_ value: MediaParameters.Value?) {
        switch value {
        case .text(let name): filename = name
        case .guessed(let name):
            filename = name
            doubt = doubt ?? .guessedName
        case .undecodable: doubt = .nameCharset
        case nil: break
        }
    }
}

extension BidirectionalCollection<UInt8> {
    /// The bytes without leading and trailing spaces and tabs, decoded as UTF-8.
    package var trimmedText: String { String(decoding: trimming(while: \.isBlank), as: UTF8.self) }
}
