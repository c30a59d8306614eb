import FoundationEssentials
import Model

/// Decodes the text of headers that names its own character set.
package enum EncodedText {
    /// Decodes bytes in the named character set, or returns `nil` if that is not supported.
    package static func decode(_ bytes: [UInt8], charset: String) -> String? {
        switch charset.lowercased() {
        case "utf-8", "utf8", "us-ascii", "": String(decoding: bytes, as: UTF8.self)
        case "iso-8859-1", "iso8859-1", "iso_8859-1", "latin1", "windows-1252", "cp1252":
            HeaderCharset.western(bytes)
        default: nil
        }
    }

    /// Decodes a text of the form `=?utf-8?B?w6k=?=` (RFC 2047), in which .NET sends file names.
    ///
    /// Returns `nil` if the text does not consist of such words.
    package static func words(_ text: String) -> MediaParameters.Value? {
        var bytes = [UInt8]()
        var charset = ""
        for word in text.utf8.split(whereSeparator: { $0 == 0x20 || $0 == 0x09 }) {
            let parts = word.split(separator: 0x3f, omittingEmptySubsequences: false).map {
                String(decoding: $0, as: UTF8.self)
            }
            guard parts.count == 5, parts[0] == "=", parts[4] == "=" else { return nil }
            guard charset.isEmpty || charset == parts[1] else { return .undecodable }
            charset = parts[1]
            switch parts[2] {
            case "B", "b":
                guard let data = Data(base64Encoded: parts[3]) else { return nil }
                bytes += data
            case "Q", "q":
                let spaced: [UInt8] = parts[3].utf8.map { $0 == 0x5f ? 0x20 : $0 }
                bytes += PercentEncoding.decode(spaced.span, mark: UInt8(ascii: "="))
            default: return nil
            }
        }
        return decode(bytes, charset: charset).map { .text($0) } ?? .undecodable
    }
}
