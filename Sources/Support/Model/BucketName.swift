/// The name of an S3 bucket, and of the two collections that hold it.
package struct BucketName: Sendable, Hashable, Comparable, CustomStringConvertible {
    package static let rule =
        "a bucket's name has 3 to 63 lowercase letters, digits, dots and hyphens, has a letter or "
        + "digit at both ends and beside each dot, and is no IP address"

    /// The key of the file that marks a volume as a bucket's; the masters never assign it.
    package static let markerKey: NeedleKey = 0

    /// What precedes the name in the collection of a bucket's data, and in that of its names.
    package static let dataPrefix = "s3_"
    package static let namesPrefix = "s3names_"

    package let description: String

    /// Returns `nil` for a name that breaks the ``rule``.
    package init?(_ text: String) {
        var previous = UInt8(ascii: ".")
        var dots = 0
        var isNumeric = true
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "0")...UInt8(ascii: "9"): break
            case UInt8(ascii: "a")...UInt8(ascii: "z"): isNumeric = false
            case UInt8(ascii: "-") where previous != UInt8(ascii: "."): isNumeric = false
            case UInt8(ascii: ".") where previous.isAlphanumeric: dots += 1
            default: return nil
            }
            previous = byte
        }
        guard (3...63).contains(text.utf8.count), previous.isAlphanumeric, !isNumeric || dots != 3
        else { return nil }
        description = text
    }

    /// Returns the bucket whose data would be in a collection; other modules ask ``CollectionKind``.
    init?(dataCollection name: String) {
        guard name.utf8.starts(with: Self.dataPrefix.utf8) else { return nil }
        self.init(String(decoding: name.utf8.dropFirst(Self.dataPrefix.utf8.count), as: UTF8.self))
    }

    /// Returns the bucket whose names are in a collection.
    init?(namesCollection name: String) {
        guard name.utf8.starts(with: Self.namesPrefix.utf8) else { return nil }
        let text = name.utf8.dropFirst(Self.namesPrefix.utf8.count).prefix {
            $0 != UInt8(ascii: "_")
        }
        self.init(String(decoding: text, as: UTF8.self))
        guard namesCollection == name else { return nil }
    }

    package var dataCollection: String { Self.dataPrefix + description }

    /// The collection of the names volume, which ends in a hash so that no other has its name.
    package var namesCollection: String {
        "\(Self.namesPrefix)\(description)_\(String(description.stableHash >> 32 | 1 << 31, radix: 16))"
    }

    /// The reason for refusing whatever would change the bucket's files other than through S3.
    package var refusal: String {
        "it belongs to the S3 bucket \(self), which only an S3 client can change"
    }

    package static func < (one: Self, other: Self) -> Bool { one.description < other.description }
}
