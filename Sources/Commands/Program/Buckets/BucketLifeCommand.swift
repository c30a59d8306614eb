import Buckets
import CommandSupport
import Flags
import ReplicaControl

/// `weed bucket create` and `weed bucket delete`, which need no S3 key.
struct BucketLifeCommand: Previewable, Sendable {
    static let create = Command(
        "create", "Create a bucket, unless it exists.",
        details: """
              weed bucket create photos

            The bucket gets the replication that the rules have for the collection s3_photos.
            """, DryRun.option { BucketLifeCommand($0, deletes: false) })

    static let delete = Command(
        "delete", "Delete a bucket that has no objects.",
        details: """
              weed bucket delete photos

            Its settings and unfinished uploads go with it, and its deleted objects can no longer be restored.
            """, DryRun.option { BucketLifeCommand($0, deletes: true) })

    private let admin: AdminFlags
    private let name: String
    private let deletes: Bool

    private init(_ flags: FlagReader, deletes: Bool) {
        self.deletes = deletes
        admin = AdminFlags(flags, isDestructive: deletes)
        name = flags.argument("bucket", "The bucket's name.")
    }

    func preview(_ preview: Preview) throws {
        let changes = try BucketSession(admin).run(in: name) {
            guard deletes else { return try await BucketLife($0).needsCreation() }
            try await BucketLife($0).requireEmpty()
            return true
        }
        if changes {
            preview.add("bucket \(name)") { deletes ? "would be deleted" : "would be created" }
        }
    }

    func run() throws {
        try BucketSession(admin).run(in: name) {
            if deletes {
                try await BucketLife($0).delete()
            } else {
                try await BucketLife($0).create()
            }
        }
        let status = deletes ? "deleted" : "ready"
        admin.format.print("bucket \(name) is \(status)") {
            $0.field("bucket", name)
            $0.field("status", status)
        }
    }
}
