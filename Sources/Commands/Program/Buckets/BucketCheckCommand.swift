import Buckets
import ClusterClient
import CommandSupport
import Flags
import Locks
import Model
import ReplicaControl
import StorageCommands

/// `weed bucket check`, which prints the names that it restores or finds lost.
struct BucketCheckCommand: Previewable, Sendable {
    static let command = Command(
        "check", "Check that every name in a bucket has its data.",
        details: """
              weed bucket check photos

            An object whose data is deleted, but not vacuumed yet, is stored anew. The command lists the objects \
            that are lost, and then exits with 1. It knows of damaged data only once a read or scrub has met it.
            """,
        DryRun.option(BucketCheckCommand.init))

    private static let unchecked =
        "the data of the other objects is checked only once no name is damaged"

    private let removesLost: Bool
    private let admin: AdminFlags
    private let name: String

    private init(_ flags: FlagReader) {
        removesLost = flags.commandLineOnly {
            $0.isOn("repair", "Delete the names that are damaged or have lost their data.")
        }
        admin = AdminFlags(flags, isDestructive: true)
        name = flags.argument("bucket", "The bucket's name.")
    }

    /// Returns the number of objects that were checked, if all were.
    private func perform(isDryRun: Bool, report: @escaping ObjectReviver.Report) throws -> Int? {
        try BucketSession(admin).run(in: name) { bucket in
            try await BucketRepair(bucket, isDryRun: isDryRun, report: report)
                .checkAndReport(removesLost: removesLost)
        }
    }

    func preview(_ preview: Preview) throws {
        let hasDamage = Mutex(false)
        _ = try perform(isDryRun: true) { name, outcome in
            if name == nil { hasDamage.withLock { $0 = true } }
            RepairOutput.add(name, outcome, to: preview)
        }
        if hasDamage.withLock({ $0 }) { Terminal.error("weed: \(Self.unchecked)") }
    }

    func run() throws {
        let (checked, found) = try RepairOutput.print(isJSON: admin.format == .json) {
            try perform(isDryRun: false, report: $0)
        }
        Terminal.error(
            "weed: " + (checked.map { "\($0) checked, \(found[.removed] ?? 0) removed, " } ?? "")
                + "\(found[.restored] ?? 0) restored")
        guard let lost = found[.lost()] else { return }
        if checked == nil { Terminal.error("weed: \(Self.unchecked)") }
        throw CommandFailure(
            "\(Quantity.count(lost, "object")) cannot be read: bring back missing servers or restore "
                + "a backup, or add -repair to delete the names")
    }
}
