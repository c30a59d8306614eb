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
            stays. The bytes are stored anew, so the bucket needs room for them. The exit code is 1 if an \
            object may have been deleted in that time, and cannot return.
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

    /// Returns the number of objects that were checked, if all were, or why an undelete may have missed some.
    private func perform(isDryRun: Bool, report: @escaping BucketRepair.Report) throws -> (
        checked: Int?, doubt: String?
    ) {
        try BucketSession(admin).run(in: name) { bucket in
            let repair = BucketRepair(bucket, isDryRun: isDryRun, report: report)
            switch task {
            case .check(let removesLost):
                return (try await repair.checkAndReport(removesLost: removesLost), nil)
            case .undelete(let prefix, let object, let within):
                let now = UInt64(WallClock.seconds)
                let since = now - min(now, within?.seconds ?? 0)
                try await repair.undelete(
                    prefix: Array((object ?? prefix).utf8), isExact: object != nil, since: since)
                if let object, try await BucketObject(Array(object.utf8), in: bucket).find() != nil
                {
                    return (nil, nil)
                }
                // Servers of release 0.6 have no history.
                let history = try? await BucketHistory(of: bucket)
                return (nil, history.flatMap { Self.doubt(about: $0, since: since) })
            }
        }
    }

    /// Says why the names that were deleted since a Unix second may not all be known.
    private static func doubt(about history: BucketHistory, since: UInt64) -> String? {
        guard history.beginning <= since * 1_000_000_000 else {
            return
                "a vacuum has dropped the bucket's history before \(Moment(notBefore: history.beginning)), "
                + "so only a backup has the objects that were deleted earlier"
        }
        return history.hasDamage
            ? "damage may hide deleted objects, which only a backup then has" : nil
    }

    func preview(_ preview: Preview) throws {
        let hasDamage = Mutex(false)
        let (_, doubt) = try perform(isDryRun: true) { name, outcome in
            if name == nil { hasDamage.withLock { $0 = true } }
            preview.add(ObjectSelection.quoted(name)) {
                guard outcome != .lost else { throw CommandFailure("is lost") }
                return "would be \(outcome)"
            }
        }
        if hasDamage.withLock({ $0 }) { Terminal.error("weed: \(Self.unchecked)") }
        if let doubt { Terminal.error("weed: \(doubt)") }
    }

    private static let unchecked =
        "the data of the other objects is checked only once no name is damaged"

    func run() throws {
        let counts = Mutex<[BucketRepair.Outcome: Int]>([:])
        let isJSON = admin.format == .json
        if isJSON { Terminal.out("[") }
        defer { if isJSON { Terminal.out("]") } }
        let (checked, doubt) = try perform(isDryRun: false) { name, outcome in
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
        let lost = found[.lost].map { Quantity.count($0, "object") }
        guard case .check = task, let lost else {
            let problems = [lost.map { "the data of \($0) has been vacuumed or lost" }, doubt]
                .compactMap(\.self)
            guard problems.isEmpty else { throw CommandFailure(problems.joined(separator: "; ")) }
            return
        }
        if checked == nil { Terminal.error("weed: \(Self.unchecked)") }
        throw CommandFailure(
            "\(lost) cannot be read: bring back missing servers or restore a backup, or add -repair to delete the names"
        )
    }
}
