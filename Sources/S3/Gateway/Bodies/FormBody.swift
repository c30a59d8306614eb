import Bytes
import HTTPServer

/// A browser's upload: some fields, and then a file, which is streamed.
final class FormBody: RawBody {
    /// The most bytes in the fields' names and values, which are all read before a signature can be checked.
    private static let fieldsLimit = 20 << 10

    private let raw: any RawBody
    private var parser: MultipartParser
    private var hasEnded = false
    private(set) var fields = Fields()
    /// The content type of the file's own part; empty for none.
    private(set) var fileType = ""
    /// Pays for the fields while more of them are awaited, since anybody can send them and then stall.
    private var waitingShare: TransferMemory.Share?
    /// The bytes that have arrived since ``waitingShare`` has last paid.
    private var unpaid: UInt64 = 0

    /// Reads up to the file, and then releases the `share`.
    init(_ raw: any RawBody, type: String, waitingIn share: TransferMemory.Share? = nil)
        async throws
    {
        guard MultipartParser.isForm(type.utf8.span),
            let boundary = MultipartParser.boundary(in: type.utf8.span)
        else {
            throw S3Error(.preconditionFailed, "a POST to a bucket must be multipart/form-data")
        }
        self.raw = raw
        parser = MultipartParser(boundary: boundary)
        parser.readsAllFieldNames = true
        waitingShare = share
        defer { waitingShare = nil }
        var found: [(name: String, value: [UInt8])] = []
        var size = 0
        while size <= Self.fieldsLimit, found.count <= Fields.limit {
            switch try await event() {
            case .part(let part) where part.fieldName.lowercased() == "file":
                // The parser decodes no Content-Transfer-Encoding, so the file would be stored encoded.
                guard part.doubt != .transferEncoding else {
                    throw Self.malformed(.transferEncoding)
                }
                try adopt(found, filename: part.filename)
                fileType = part.contentType
                return
            case .part(let part):
                found.append((part.fieldName.lowercased(), []))
                size += part.fieldName.utf8.count
            case .data(let bytes):
                found[found.count - 1].value += bytes.readableBytesView.prefix(Self.fieldsLimit)
                size += bytes.readableBytes
            case .partEnd: break
            case .end: throw S3Error(.invalidArgument, "the form needs a field named file")
            }
        }
        throw S3Error(
            .maxPostPreDataLengthExceededError,
            "a form can have \(Fields.limit) fields of \(Self.fieldsLimit) bytes in all before the one named file"
        )
    }

    /// Keeps the fields as text, with the file's name in place of each `${filename}`.
    private func adopt(_ found: [(name: String, value: [UInt8])], filename: String) throws {
        let base = filename.split { $0 == "/" || $0 == "\\" }.last ?? ""
        var size = 0
        for (name, bytes) in found {
            guard let text = String(validating: bytes, as: UTF8.self) else {
                throw S3Error(.invalidArgument, "the fields of a form must be UTF-8")
            }
            let pieces = text.split(separator: "${filename}", omittingEmptySubsequences: false)
            size += (pieces.count - 1) * base.utf8.count
            guard size <= Self.fieldsLimit else {
                throw S3Error(.invalidArgument, "the file's name is too long")
            }
            fields.add(name, pieces.joined(separator: String(base)))
        }
    }

    private static func malformed(_ error: MultipartError) -> S3Error {
        S3Error(.malformedPOSTRequest, "the form is not valid multipart/form-data: \(error)")
    }

    private func event() async throws -> MultipartParser.Event {
        while true {
            do {
                if let event = try parser.next() { return event }
            } catch {
                throw Self.malformed(error)
            }
            // A piece is paid for only when another is needed, so a form that arrives at once pays
            // nothing. The parser and the fields each have a copy.
            try waitingShare?.take(2 * exchange(&unpaid, with: 0))
            guard let piece = try await raw.next() else { throw Self.malformed(.unexpectedEnd) }
            unpaid = UInt64(piece.readableBytes)
            parser.feed(piece)
        }
    }

    func next() async throws -> ByteBuffer? {
        if hasEnded { return nil }
        if case .data(let bytes) = try await event() { return bytes }
        hasEnded = true
        // A file that has the boundary in it ends early, and its rest then looks like a part without
        // proper headers. Real fields after the file are ignored, and the server discards them unread.
        if case .part(let part) = try await event(), !part.isWellFormed {
            throw Self.malformed(.afterFile)
        }
        return nil
    }
}
