package import Model
package import Platform

/// SeaweedFS's `.ecj` file: the keys that were deleted after a volume was encoded.
package enum UnconvertedJournal {
    package static let keyBytes = 8
    /// The number of keys in a page.
    package static let pageKeys = 1 << 17

    /// Decodes keys, ignoring a partly written one at the end.
    package static func keys(in bytes: [UInt8]) -> [NeedleKey] {
        stride(from: keyBytes, through: bytes.count, by: keyBytes).map { end in
            bytes[end - keyBytes..<end].reduce(0) { $0 << 8 | NeedleKey($1) }
        }
    }

    package static func bytes(of keys: [NeedleKey]) -> [UInt8] {
        keys.reduce(into: ByteWriter()) { $0.put($1) }.bytes
    }

    /// Durably appends keys, overwriting a partly written one at the end.
    package static func append(_ keys: [NeedleKey], to file: any DiskFile) throws(DiskError) {
        let length = try file.length()
        let bytes = bytes(of: keys)
        try unsafe file.write(bytes.span.bytes, at: length - length % UInt64(keyBytes))
        try file.sync()
    }
}
