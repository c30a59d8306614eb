package import Backup
package import Flags
package import Model

/// `-bucket`, `-prefix` and `-object`, by which a command selects a bucket or some of its objects.
package struct ObjectFlags: Sendable {
    private let name, prefix, object: String?

    /// Reads the flags; `help` describes `-bucket`.
    package init(_ flags: FlagReader, help: String, selectsObjects: Bool = true) {
        name = flags.commandLineOnly { $0.optional("bucket", help) }
        func objects(_ flag: String, _ help: String) -> String? {
            selectsObjects ? flags.commandLineOnly { $0.optional(flag, help) } : nil
        }
        prefix = objects("prefix", "With -bucket, only the objects whose names begin with this.")
        object = objects("object", "With -bucket, only the object of this name.")
    }

    package func bucket() throws(UsageError) -> BucketName? {
        guard let name else {
            guard prefix == nil, object == nil else {
                throw UsageError("-prefix and -object require -bucket")
            }
            return nil
        }
        guard let bucket = BucketName(name) else { throw UsageError("-bucket: \(BucketName.rule)") }
        return bucket
    }

    /// Returns the objects that `-prefix` or `-object` selects, if either is given.
    package func objects() throws(UsageError) -> ObjectSelection? {
        guard let bucket = try bucket(), let text = prefix ?? object else { return nil }
        try Self.check(prefix: prefix, object: object)
        return ObjectSelection(bucket, prefix: text, isExact: object != nil)
    }

    /// Throws unless the values of `-prefix` and `-object` can select objects.
    package static func check(prefix: String?, object: String?) throws(UsageError) {
        guard prefix == nil || object == nil else {
            throw UsageError("give -prefix or -object, not both")
        }
        guard (prefix ?? object ?? "").utf8.count <= 1024 else {
            throw UsageError("a name can have 1024 bytes")
        }
    }
}
