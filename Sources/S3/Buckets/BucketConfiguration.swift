import BucketMessages

/// The documents by which a bucket's owner configures it; this module does not interpret them.
package struct BucketConfiguration: Sendable {
    package static let documentLimit = Int(UInt16.max)

    private let record: NameRecord?

    package init(of bucket: BucketHandle) async throws {
        record = try await bucket.records.read(RecordKey.configuration)
    }

    /// A number that changes with the documents; it is 0 while there are none.
    package var version: UInt64 { record?.tag ?? 0 }

    package subscript(name: String) -> String? {
        record?.properties.first { $0.name == name }?.value
    }

    /// Stores or removes one document, and keeps the others.
    package static func set(_ name: String, to text: String?, in bucket: BucketHandle) async throws
    {
        guard (text?.utf8.count ?? 0) <= documentLimit else {
            throw BucketError(.tooLarge, "a bucket's \(name) can have \(documentLimit) bytes")
        }
        try await bucket.records.update(RecordKey.configuration, seen: Self(of: bucket).record) {
            old in
            var new = bucket.newRecord(.configuration)
            new.properties = (old?.properties ?? []).filter { $0.name != name }
            if let text { new.properties.append(ObjectHeader(name, text)) }
            return new.properties.isEmpty ? nil : new
        }
    }
}
