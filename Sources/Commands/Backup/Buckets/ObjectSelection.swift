package import Model

/// The objects of a bucket that a restore or an export takes.
package struct ObjectSelection: Sendable {
    package let bucket: BucketName
    /// The beginning of the names, or with ``isExact`` the only name.
    package let prefix: [UInt8]
    package let isExact: Bool

    package init(_ bucket: BucketName, prefix: String = "", isExact: Bool = false) {
        self.bucket = bucket
        self.prefix = Array(prefix.utf8)
        self.isExact = isExact
    }

    func contains(_ name: [UInt8]) -> Bool { isExact ? name == prefix : name.starts(with: prefix) }

    /// The flags that repeat the selection in a suggested command.
    var flags: String {
        "-bucket=\(bucket) -\(isExact ? "object" : "prefix")="
            + String(decoding: prefix, as: UTF8.self).shellWord
    }

    /// Returns a name in quotes, with escapes for whatever a terminal would act on.
    package static func quoted(_ name: [UInt8]?) -> String {
        name.map { String(decoding: $0, as: UTF8.self).debugDescription } ?? "a damaged name"
    }
}
