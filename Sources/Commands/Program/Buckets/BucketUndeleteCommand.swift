import Backup
import BucketMessages
import Buckets
import ClusterClient
import CommandSupport
import Flags
import Model
import Platform
import ReplicaControl
import StorageCommands

/// `weed bucket undelete`, which prints the names that it restores or finds lost.
struct BucketUndeleteCommand: Previewable, Sendable {
    static let command = Command(
        "undelete", "Bring back the objects that were deleted recently.",
        details: """
              weed bucket undelete -within=2h -prefix=2026/ photos

            An object can return until a vacuum drops its name or its data. A newer object of the same name \
            stays. The bytes are stored anew, so the bucket needs room for them. The exit code is 1 if an \
            object may have been deleted in that time, and cannot return.
            """,
        DryRun.option(BucketUndeleteCommand.init))

    private let prefix: String
    private let object: String?
    private let within: Period?
    private let admin: AdminFlags
    private let name: String

    private init(_ flags: FlagReader) {
        prefix = flags.value("prefix", default: "", "Only names that begin with this.")
        object = flags.commandLineOnly {
            $0.optional("object", as: String.self, "Only the object of this name.")
        }
        within = flags.optional(
            "within", "The time within which they were deleted: 30m, 2h or 7d. Required.")
        admin = AdminFlags(flags, isDestructive: true)
        name = flags.argument("bucket", "The bucket's name.")
    }

    func check() throws {
        guard within != nil else {
            throw UsageError("say since when the objects were deleted, such as -within=2h")
        }
        try ObjectFlags.check(prefix: prefix.isEmpty ? nil : prefix, object: object)
    }

    /// Returns why some objects may have been missed, if they may.
    private func perform(isDryRun: Bool, report: @escaping ObjectReviver.Report) throws -> String? {
        let session = try BucketSession(admin)
        let objects = ObjectSelection(
            try BucketSession.bucket(name), prefix: object ?? prefix, isExact: object != nil)
        return try session.run(in: name) { bucket in
            let now = UInt64(WallClock.seconds)
            let since = now - min(now, within?.seconds ?? 0)
            let count = try await BucketRepair(bucket, isDryRun: isDryRun, report: report).undelete(
                prefix: objects.prefix, isExact: objects.isExact, since: since)
            if count == 0 {
                Terminal.error("weed: no object that was deleted in that time matches")
            } else if !isDryRun, let warning = await session.expiryWarning(for: objects) {
                Terminal.error("weed: \(warning)")
            }
            if let object, try await BucketObject(Array(object.utf8), in: bucket).find() != nil {
                return nil
            }
            return await Self.doubt(about: bucket, since: since)
        }
    }

    /// Says why the names that were deleted since a Unix second may not all be known.
    private static func doubt(about bucket: BucketHandle, since: UInt64) async -> String? {
        let history: BucketHistory
        do {
            history = try await BucketHistory(of: bucket)
        } catch {
            return "it is unknown whether a vacuum has dropped more objects: \(error)"
        }
        guard history.beginning <= since * 1_000_000_000 else {
            return
                "a vacuum has dropped the bucket's history before \(Moment(notBefore: history.beginning)), "
                + "so only a backup has the objects that were deleted earlier"
        }
        return history.hasDamage
            ? "damage may hide deleted objects, which only a backup then has"
            : RepairOutput.unreadReplicas(of: history)
    }

    func preview(_ preview: Preview) throws {
        let doubt = try perform(isDryRun: true) { RepairOutput.add($0, $1, to: preview) }
        if let doubt { Terminal.error("weed: \(doubt)") }
    }

    func run() throws {
        let (doubt, found) = try RepairOutput.print(isJSON: admin.format == .json) {
            try perform(isDryRun: false, report: $0)
        }
        Terminal.error("weed: \(found[.restored] ?? 0) restored")
        let lost = found[.lost()].map {
            "the data of \(Quantity.count($0, "object")) has been vacuumed or lost"
        }
        let problems = [lost, doubt].compactMap(\.self)
        guard problems.isEmpty else { throw CommandFailure(problems.joined(separator: "; ")) }
    }
}
