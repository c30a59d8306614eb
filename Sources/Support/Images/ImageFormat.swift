/// A format that images are decoded from and encoded to.
package enum ImageFormat: Int32, Sendable {
    case jpeg, png, gif, webp

    /// Detects the format from a file extension, ignoring letter case.
    package init?(extension text: some StringProtocol) {
        switch text.lowercased() {
        case "jpg", "jpeg": self = .jpeg
        case "png": self = .png
        case "gif": self = .gif
        case "webp": self = .webp
        default: return nil
        }
    }

    /// Detects the format from the first 12 bytes of a file.
    package init?(signature bytes: [UInt8]) {
        if bytes.starts(with: [0xff, 0xd8, 0xff]) {
            self = .jpeg
        } else if bytes.starts(with: [0x89] + "PNG".utf8) {
            self = .png
        } else if bytes.starts(with: "GIF8".utf8) {
            self = .gif
        } else if bytes.starts(with: "RIFF".utf8), bytes.dropFirst(8).starts(with: "WEBP".utf8) {
            self = .webp
        } else {
            return nil
        }
    }

    /// The name in media types and in the operations of libvips.
    var name: String {
        switch self {
        case .jpeg: "jpeg"
        case .png: "png"
        case .gif: "gif"
        case .webp: "webp"
        }
    }

    /// Returns the file name with this format's extension, replacing any other image extension.
    package func renamed(_ original: [UInt8]) -> [UInt8] {
        var stem = original[...]
        if let dot = original.lastIndex(of: UInt8(ascii: ".")),
            let format = ImageFormat(
                extension: String(decoding: original[(dot + 1)...], as: UTF8.self))
        {
            guard format != self else { return original }
            stem = original[..<dot]
        }
        return Array(stem) + ".\(self == .jpeg ? "jpg" : name)".utf8
    }

    /// The value of `Content-Type`.
    package var mediaType: String { "image/" + name }
}
