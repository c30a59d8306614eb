import BucketMessages
import Bytes
import HTTPServer
import Model
import S3Client

/// The tags of an object or bucket, which are stored and returned, but decide nothing.
struct TagSet {
    static let objectLimit = 10
    static let bucketLimit = 50
    private static let keyLimit = 128
    private static let valueLimit = 256

    /// The tags in the order of their keys.
    private let tags: [(name: String, value: String)]

    private init(_ tags: [(name: String, value: String)], limit: Int) throws {
        guard tags.count <= limit else {
            throw S3Error(.invalidTag, "there can be \(limit) tags")
        }
        guard Set(tags.map { Array($0.name.utf8) }).count == tags.count else {
            throw S3Error(.invalidTag, "each tag needs a key of its own")
        }
        for (key, value) in tags {
            guard (1...Self.keyLimit).contains(key.utf16.count),
                value.utf16.count <= Self.valueLimit,
                // The document that returns the tags could not hold the other characters.
                (key + value).unicodeScalars.allSatisfy({
                    $0.value >= 0x20 && $0.value != 0xfffe && $0.value != 0xffff
                })
            else {
                throw S3Error(
                    .invalidTag,
                    "a tag needs a key of 1 to \(Self.keyLimit) characters and a value of up to "
                        + "\(Self.valueLimit), without control characters")
            }
        }
        self.tags = tags.sorted { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) }
    }

    /// Reads the text of a header or record, such as `owner=shop&year=2026`.
    init(encoded text: String) throws {
        let query = Query(parsing: text)
        guard query.malformed.isEmpty else {
            throw S3Error(.invalidTag, "\(ObjectMetadata.tagsHeader) must be percent-encoded UTF-8")
        }
        try self.init(query.items, limit: Self.objectLimit)
    }

    init(document bytes: [UInt8], limit: Int) throws {
        let document = try XMLTree(bytes, root: "Tagging")
        try document.allow(once: ["TagSet"])
        for set in document.children { try set.allow(repeated: ["Tag"]) }
        try self.init(document.children.flatMap(\.children), limit: limit)
    }

    /// Reads `Tag` elements.
    init(_ elements: [XMLTree], limit: Int) throws {
        try self.init(
            elements.map { tag in
                try tag.allow(once: ["Key", "Value"])
                return (try tag.texts("Key").first ?? "", try tag.texts("Value").first ?? "")
            }, limit: limit)
    }

    var isEmpty: Bool { tags.isEmpty }

    var encoded: String {
        func escaped(_ text: String) -> String {
            PercentEncoding.encode(text.utf8, keeping: \.isUnreserved)
        }
        return tags.map { "\(escaped($0))=\(escaped($1))" }.joined(separator: "&")
    }

    /// What an object's record keeps.
    var stored: String? { isEmpty ? nil : encoded }

    var document: ByteBuffer {
        XMLWriter.document("Tagging") { xml in
            xml.group("TagSet") { xml in
                for (key, value) in tags {
                    xml.group("Tag") {
                        $0.add("Key", key)
                        $0.add("Value", value)
                    }
                }
            }
        }
    }
}
