import Backup
import Buckets
import ClusterClient
import CommandSupport
import Flags
import Locks
import Model
import Platform
import ReplicaControl
import StorageCommands

/// `weed bucket check` and `weed bucket undelete`, which print the names that they restore or find lost.
struct BucketRepairCommand: Previewable, Sendable {
    private enum Task {
        case check(removesLost: Bool)
        case undelete(prefix: String, object: String?, within: Period?)
    }

    static let check = Command(
        "check", "Check that every name in a bucket has its data.",
        details: """
              weed bucket check photos

            An object whose data is deleted, but not vacuumed yet, is stored anew. The command lists the objects \
            that are lost, and then exits with 1. It knows of damaged data only once a read or scrub has met it.
            """,
        DryRun.option { flags in
            let removes = flags.commandLineOnly {
                $0.isOn("repair", "Delete the names that are damaged or have lost their data.")
            }
            return BucketRepairCommand(flags, .check(removesLost: removes))
        })

    static let undelete = Command(
        "undelete", "Bring back the objects that were deleted recently.",
        details: """
              weed bucket undelete -within=2h -prefix=2026/ photos

            An object can return until a vacuum drops its name or its data. A newer object of the same name \
            stays. The bytes are stored anew, so the bucket needs room for them.
            """,
        DryRun.option { flags in
            BucketRepairCommand(
                flags,
                .undelete(
                    prefix: flags.value("prefix", default: "", "Only names that begin with this."),
                    object: flags.commandLineOnly {
                        $0.optional("object", as: String.self, "Only the object of this name.")
                    },
                    within: flags.optional(
                        "within",
                        "The time within which they were deleted: 30m, 2h or 7d. Required.")))
        })

    private let admin: AdminFlags
    private let name: String
    private let task: Task

    private init(_ flags: FlagReader, _ task: Task) {
        self.task = task
        admin = AdminFlags(flags, isDestructive: true)
        name = flags.argument("bucket", "The bucket's name.")
    }

    func check() throws {
        guard case .undelete(let prefix, let object, let within) = task else { return }
        guard within != nil else {
            throw UsageError("say since when the objects were deleted, such as -within=2h")
        }
        try ObjectFlags.check(prefix: prefix.isEmpty ? nil : prefix, object: object)
    }

    /// Returns the number of objects that were checked, if all were.
    private func perform(isDryRun: Bool, report: @escaping BucketRepair.Report) throws -> Int? {
        try BucketSession(admin).run(in: name) { bucket in
            let repair = BucketRepair(bucket, isDryRun: isDryRun, report: report)
            switch task {
            case .check(let removesLost):
                return try await repair.checkAndReport(removesLost: removesLost)
            case .undelete(let prefix, let object, let within):
                let now = UInt64(WallClock.seconds)
                try await repair.undelete(
                    prefix: Array((object ?? prefix).utf8), isExact: object != nil,
                    since: now - min(now, within?.seconds ?? 0))
                return nil
            }
        }
    }

    func preview(_ preview: Preview) throws {
        let hasDamage = Mutex(false)
        _ = try perform(isDryRun: true) { name, outcome in
            if name == nil { hasDamage.withLock { $0 = true } }
            preview.add(ObjectSelection.quoted(name)) {
                guard outcome != .lost else { throw CommandFailure("is lost") }
                return "would be \(outcome)"
            }
        }
        if hasDamage.withLock({ $0 }) { Terminal.error("weed: \(Self.unchecked)") }
    }

    private static let unchecked =
        "the data of the other objects is checked only once no name is damaged"

    func run() throws {
        let counts = Mutex<[BucketRepair.Outcome: Int]>([:])
        let isJSON = admin.format == .json
        if isJSON { Terminal.out("[") }
        defer { if isJSON { Terminal.out("]") } }
        let checked = try perform(isDryRun: false) { name, outcome in
            var json = JSONWriter()
            json.object {
                if let name { $0.field("name", String(decoding: name, as: UTF8.self)) }
                $0.field("status", outcome.rawValue)
            }
            let separator = counts.withLock { $0.isEmpty } ? "" : ","
            counts.withLock { $0[outcome, default: 0] += 1 }
            Terminal.out(
                isJSON
                    ? separator + json.text
                    : Terminal.line("\(ObjectSelection.quoted(name)): \(outcome)"))
        }
        let found = counts.withLock { $0 }
        Terminal.error(
            "weed: " + (checked.map { "\($0) checked, \(found[.removed] ?? 0) removed, " } ?? "")
                + "\(found[.restored] ?? 0) restored")
        guard let lost = found[.lost].map({ Quantity.count($0, "object") }) else { return }
        guard case .check = task else {
            throw CommandFailure("the data of \(lost) has been vacuumed or lost")
        }
        if checked == nil { Terminal.error("weed: \(Self.unchecked)") }
        throw CommandFailure(
            "\(lost) cannot be read: bring back missing servers or restore a backup, or add -repair to delete the names"
        )
    }
}
