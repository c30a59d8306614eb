/// The framing of a `multipart/byteranges` body.
struct RangeMultipart: Sendable {
    /// The part delimiter without its dashes: 40 hexadecimal digits.
    let boundary: String
    /// The size of the whole file.
    let size: UInt64
    /// The type of the file, named in every part.
    let contentType: String

    /// Chooses a random boundary, so that a file cannot be crafted to contain it.
    init(size: UInt64, contentType: String, using generator: inout some RandomNumberGenerator) {
        self.size = size
        self.contentType = contentType
        let hex = Array("0123456789abcdef".utf8)
        var digits: [UInt8] = []
        for _ in 0..<40 { digits.append(hex[Int(generator.next() & 15)]) }
        boundary = String(decoding: digits, as: UTF8.self)
    }

    /// The `Content-Type` of the response.
    var header: String { "multipart/byteranges; boundary=\(boundary)" }

    /// Returns the delimiter and headers that precede a part.
    func opening(_ range: ByteRange, isFirst: Bool) -> String {
        "\(isFirst ? "" : "\r\n")--\(boundary)\r\nContent-Range: bytes \(range.text(of: size))\r\n"
            + "Content-Type: \(contentType)\r\n\r\n"
    }

    /// The delimiter after the last part.
    var closing: String { "\r\n--\(boundary)--\r\n" }
}
