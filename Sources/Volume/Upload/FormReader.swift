import HTTPServer
import Bytes

/// Extracts the file from a multipart form: the first part with a file name, or else the first part.
///
/// The form is read to its end. If the file contains the form's boundary, the file seems to end
/// there, and only the malformed rest shows that it does not.
struct FormReader {
    enum Event {
        /// A part begins that replaces any earlier candidate for the file.
        case file(MultipartHeaders)
        /// Bytes of the candidate.
        case data(ByteBuffer)
    }

    private var parser: MultipartParser
    private var hasCandidate = false
    /// Whether the candidate has a name, so that no later part replaces it.
    private var isSettled = false
    /// Whether the current part is the candidate.
    private var takesData = false

    /// The candidate, while a later part may still replace it.
    private var replaceable: IgnoredPart?
    private(set) var ignored: [IgnoredPart] = []

    init(boundary: String) { parser = MultipartParser(boundary: boundary) }

    /// Adds the next piece of the body.
    mutating func feed(_ piece: ByteBuffer) { parser.feed(piece) }

    /// Lets go of the pieces that were fed, before a wait for more.
    mutating func releaseInput() { parser.releaseInput() }

    /// Returns the next event, or `nil` if more input is needed.
    mutating func next() throws(MultipartError) -> Event? {
        do throws(MultipartError) {
            while let event = try parser.next() {
                switch event {
                case .part(let headers):
                    guard !hasCandidate || headers.isWellFormed else { throw .afterFile }
                    let isNamed = !headers.filename.isEmpty || headers.doubt == .nameCharset
                    takesData = !isSettled && (isNamed || !hasCandidate)
                    if hasCandidate { ignore(takesData ? replaceable : IgnoredPart(headers)) }
                    guard takesData else { continue }
                    if !isNamed { replaceable = IgnoredPart(headers) }
                    hasCandidate = true
                    isSettled = isNamed
                    return .file(headers)
                case .data(let bytes): if takesData { return .data(bytes) }
                case .partEnd:
                    takesData = false
                    if parser.skipClosingLine() { return nil }
                case .end: break
                }
            }
            return nil
        } catch {
            throw explained(error)
        }
    }

    /// Throws if the form is incomplete; call it after the last piece.
    func finish() throws(MultipartError) {
        do {
            try parser.finish()
        } catch {
            throw explained(error)
        }
    }

    private mutating func ignore(_ part: IgnoredPart?) {
        guard let part, ignored.count(where: { $0.isFile == part.isFile }) < IgnoredPart.limit
        else { return }
        ignored.append(part)
    }

    private func explained(_ error: MultipartError) -> MultipartError {
        isSettled && !takesData && error != .headersTooLong ? .afterFile : error
    }
}

/// A part of a form that is not stored, which the response names.
struct IgnoredPart: Sendable {
    /// The most fields, and the most files, that are named; a master takes responses of 64 KiB.
    static let limit = 32
    private static let nameBytes = 100

    let isFile: Bool
    let name: String

    init(_ headers: MultipartHeaders) {
        isFile = !headers.filename.isEmpty
        let whole = isFile ? UploadRules.baseName(headers.filename) : headers.fieldName
        name = String(decoding: whole.utf8.prefix(Self.nameBytes), as: UTF8.self)
    }
}

/// The file in a multipart body that is in memory.
struct WholePart {
    var headers = MultipartHeaders()
    var data = ByteBuffer()
    var ignored: [IgnoredPart] = []

    static func find(in body: ByteBuffer, boundary: String) throws(MultipartError) -> WholePart {
        var form = FormReader(boundary: boundary)
        form.feed(body)
        var part = WholePart()
        while let event = try form.next() {
            switch event {
            case .file(let headers): part = WholePart(headers: headers)
            case .data(let bytes) where part.data.readableBytes == 0: part.data = bytes
            case .data(let bytes): part.data.writeImmutableBuffer(bytes)
            }
        }
        try form.finish()
        part.ignored = form.ignored
        return part
    }
}
