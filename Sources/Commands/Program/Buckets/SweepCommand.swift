import Buckets
import CommandSupport
import Flags
import Model
import ReplicaControl

/// `weed bucket sweep`: deletes the files that failed S3 requests have left.
struct SweepCommand: Previewable, Sendable {
    static let command = Command(
        "sweep", "Delete the files in a bucket that no object or upload uses.",
        details: """
              weed bucket sweep -dryRun photos

            Gateways sweep by themselves, unless so many files are unused that names may have been lost. \
            The command runs for the whole wait. Shorten that only while nobody uploads to the bucket.
            """, DryRun.option(SweepCommand.init))

    private let admin: AdminFlags
    private let wait: Period
    private let isForced: Bool
    private let name: String

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags, isDestructive: true)
        wait = GatewayFlags.sweepWait(flags, "wait")
        isForced = flags.commandLineOnly {
            $0.isOn("force", "Delete the unused files however many they are.")
        }
        name = flags.argument("bucket", "The bucket's name.")
    }

    /// Notes what seems unused, and passes the sweep on.
    private func begin<Value: Sendable>(
        isDryRun: Bool, _ body: @escaping @Sendable (Sweep) async throws -> Value
    )
        throws -> Value
    {
        let settings = try BucketSettings(sweepWait: wait, flag: "wait")
        return try BucketSession(admin, settings).run(in: name) { bucket in
            guard !isDryRun else { return try await body(Sweep(bucket)) }
            return try await body(SweepRecord.watching(bucket) { try await Sweep(bucket) })
        }
    }

    private static func finding(_ sweep: Sweep) -> String {
        "\(sweep.unusedCount) of \(sweep.fileCount) files seem unused"
    }

    func preview(_ preview: Preview) throws {
        let sweep = try begin(isDryRun: true) { $0 }
        preview.add("bucket \(name)") {
            "\(Self.finding(sweep)), and would be deleted if they stay so"
        }
    }

    func run() throws {
        let count = try begin(isDryRun: false) { sweep in
            if sweep.hasGarbage {
                Terminal.error("weed: \(Self.finding(sweep)); looking again in \(wait.argument)")
            }
            return try await sweep.finishAndReport(isForced: isForced)
        }
        admin.format.print(
            "deleted \(Quantity.count(count, "unused file")); a vacuum frees the space"
        ) {
            $0.field("bucket", name)
            $0.field("deletedFiles", count)
        }
    }
}
