import Buckets
import CommandSupport
import Flags
import ReplicaControl

/// `weed bucket delete`, which needs no S3 key.
struct BucketDeleteCommand: Previewable, Sendable {
    static let command = Command(
        "delete", "Delete a bucket that has no objects.",
        details: """
              weed bucket delete photos

            Its policy, CORS and lifecycle rules and unfinished uploads go with it, and its deleted \
            objects can no longer be restored. A later bucket of the name gets the same quota, \
            replication and steps by age.
            """, DryRun.option(BucketDeleteCommand.init))

    private let admin: AdminFlags
    private let name: String

    private init(_ flags: FlagReader) {
        admin = AdminFlags(flags, isDestructive: true)
        name = flags.argument("bucket", "The bucket's name.")
    }

    func preview(_ preview: Preview) throws {
        try BucketSession(admin).run(in: name) { try await BucketLife($0).requireEmpty() }
        preview.add("bucket \(name)") { "would be deleted" }
    }

    func run() throws {
        try BucketSession(admin).run(in: name) { try await BucketLife($0).delete() }
        admin.format.print("bucket \(name) is deleted") {
            $0.field("bucket", name)
            $0.field("status", "deleted")
        }
    }
}
