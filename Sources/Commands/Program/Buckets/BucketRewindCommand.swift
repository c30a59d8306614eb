import Backup
import BucketMessages
import Buckets
import ClusterClient
import ClusterCommands
import CommandSupport
import Flags
import Gateway
import Model
import Platform
import ReplicaControl
import StorageCommands

/// `weed bucket rewind`, which prints the names that it restores or cannot bring back.
struct BucketRewindCommand: Previewable, Sendable {
    static let command = Command(
        "rewind", "Put overwritten and deleted objects back as they were at an earlier time.",
        details: """
              weed bucket rewind -dryRun -to='2026-01-31 14:30' photos
              weed bucket rewind -within=2h -prefix=2026/ photos

            Stop the faulty job first. Objects that were first created since the time stay. A version can \
            return until a vacuum drops its name or its data; the command lists those that cannot, and then \
            exits with 1. The bytes are stored anew, so the bucket needs room for them. After an \
            interruption, run it again with the same -to.
            """, DryRun.option(BucketRewindCommand.init))

    private let to: TypedTime?
    private let within: PeriodWithUnit?
    private let prefix, object: String?
    private let isForced, isApproximate: Bool
    private let admin: AdminFlags
    private let name: String

    init(_ flags: FlagReader) {
        flags.advise(on: "to", TypedTime.advice)
        flags.advise(on: "within", Period.advice)
        to = flags.commandLineOnly {
            $0.optional(
                "to", as: TypedTime.self,
                "The time to return to, such as 14:30 or 2026-01-31T13:30:00Z; local unless it has a zone."
            )
        }
        within = flags.commandLineOnly {
            $0.optional(
                "within", as: PeriodWithUnit.self,
                "In place of -to, how far to go back: 30m, 2h or 7d.")
        }
        prefix = flags.commandLineOnly {
            $0.optional("prefix", as: String.self, "Only names that begin with this.")
        }
        object = flags.commandLineOnly {
            $0.optional("object", as: String.self, "Only the object of this name.")
        }
        isForced = flags.commandLineOnly {
            $0.isOn("force", "Begin even if the disks seem to lack the room.")
        }
        isApproximate = flags.commandLineOnly {
            $0.isOn(
                "approximate",
                "Accept versions that may be too old, because the site was a standby or has damage."
            )
        }
        admin = AdminFlags(flags, isDestructive: true)
        name = flags.argument("bucket", "The bucket's name.")
    }

    func check() throws {
        guard (to == nil) != (within == nil) else {
            throw UsageError("give either -to or -within, such as -to=14:30 or -within=2h")
        }
        guard object != "" else { throw UsageError("-object needs the name of an object") }
        try ObjectFlags.check(prefix: prefix, object: object)
        _ = try to?.moment(now: WallClock.nanoseconds)
    }

    private var subject: String {
        func quoted(_ text: String) -> String { ObjectSelection.quoted(Array(text.utf8)) }
        let part = object.map { "\(quoted($0)) in " } ?? prefix.map { "prefix \(quoted($0)) of " }
        return Terminal.line("\(part ?? "")bucket \(name)")
    }

    /// Says how the time was understood, and throws unless the bucket is known as it was then.
    private func prepare(_ history: BucketHistory, ownClock: UInt64) throws -> BucketRewind {
        // Changes are dated by the servers, so an age counts from their clock.
        let now = history.now
        let time =
            try to?.moment(now: now)
            ?? Moment(notAfter: now - min(now, (within?.seconds ?? 0) * 1_000_000_000))
        let skew = (max(now, ownClock) - min(now, ownClock)) / 1_000_000_000
        if skew > ClockTrust.tolerance {
            Terminal.error(
                "weed: the servers' clock, which dates all changes, shows \(Moment(notAfter: now)), "
                    + "and this machine's \(Moment(notAfter: ownClock))")
        }
        guard time.nanoseconds <= now else {
            throw CommandFailure(
                "\(time) is in the future: it is \(Moment(notAfter: now)); give a date or a zone too"
            )
        }
        let age = Quantity.time(Int64((now - time.nanoseconds) / 1_000_000_000))
        Terminal.error("weed: rewinding \(subject) to \(time), \(age) ago")
        for failure in history.failures {
            Terminal.error(Terminal.line("weed: a replica of the names is left out: \(failure)"))
        }
        if let period = history.unknownPeriod(around: time.nanoseconds) {
            throw CommandFailure(
                "\(subject) cannot be rewound to that time, so nothing was changed: "
                    + Self.explain(period, of: history))
        }
        if time.nanoseconds < history.created {
            Terminal.error(
                "weed: the bucket was created later, at \(Moment(notBefore: history.created)); "
                    + "only a backup has an earlier bucket of this name")
        }
        return BucketRewind(
            history, to: time.nanoseconds, prefix: Array((object ?? prefix ?? "").utf8),
            isExact: object != nil)
    }

    private static func explain(_ period: Range<UInt64>, of history: BucketHistory) -> String {
        let end = Moment(notBefore: period.upperBound)
        guard period.upperBound <= history.now else {
            return "its changes are dated up to \(end), by a clock that is or was ahead; "
                + "restore a backup"
        }
        guard period.upperBound > history.beginning else {
            return "a vacuum has dropped its history before \(end); give that as -to, "
                + "or restore a backup"
        }
        let start =
            period.lowerBound > history.created
            ? "from \(Moment(notAfter: period.lowerBound - 1)) " : ""
        return "the replicas that answer were behind, were a standby or had a wrong clock "
            + "\(start)until \(end); give a time outside that period, or add -approximate for the "
            + "versions that they had then, which can be older"
    }

    /// Throws if the restored bytes would fill a disk, where a vacuum could drop those yet to be restored.
    private func requireRoom(for bytes: UInt64, _ rewind: BucketRewind) async throws {
        guard !isForced, bytes > 0 else { return }
        let room = try await rewind.room()
        let need = "the rewind stores \(Quantity.size(bytes)) anew, but"
        guard bytes <= room.usable else {
            throw CommandFailure(
                "\(need) the disks have room for about \(Quantity.size(room.usable)): "
                    + "add a disk, rewind a part with -prefix, or add -force")
        }
        // On disks that lack room already, a refusal would protect nothing.
        guard room.beforeFilling > 0, bytes > room.beforeFilling else { return }
        throw CommandFailure(
            "\(need) after about \(Quantity.size(room.beforeFilling)) the disks are 90% full, and a "
                + "vacuum may then drop the versions that are left: add a disk, or start the masters "
                + "with -vacuumIntervalSeconds=0 and add -force")
    }

    private func perform(isDryRun: Bool, report: @escaping ObjectReviver.Report) throws
        -> (summary: BucketRewind.Summary, doubt: String?)
    {
        let session = try BucketSession(admin)
        let began = session.link.now
        let storage = try? BucketStorageState.read(BucketSession.bucket(name), at: admin.masters)
        let isOverQuota = storage?.report?.collections?.first?.overQuota == true
        return try session.run(in: name) { bucket in
            let ownClock = WallClock.nanoseconds
            var history = try await BucketHistory(of: bucket, began: began)
            if isApproximate { history.approximate() }
            let rewind = try prepare(history, ownClock: ownClock)
            let plan = try await rewind.run(isDryRun: true) { if isDryRun { report($0, $1) } }
            Terminal.error(
                "weed: \(Quantity.count(plan.restored, "object")) to restore, with "
                    + "\(Quantity.size(plan.bytes)) to store; \(plan.newer) created since, and left alone"
            )
            if history.hasDamage, !isApproximate, plan.lost > 0 {
                Terminal.error(
                    "weed: damage may hide later versions; -approximate restores the last readable ones"
                )
            }
            let isIdle = plan.restored + plan.lost + plan.changed == 0
            let doubt = RepairOutput.unreadReplicas(of: history)
            if prefix != nil, isIdle, !plan.hasMatch {
                Terminal.error("weed: no object matches \(subject), and none did at that time")
            }
            if let object, isIdle, doubt == nil,
                try await BucketObject(Array(object.utf8), in: bucket).find() == nil
            {
                throw CommandFailure("there is no object \(subject), and was none at that time")
            }
            guard !isOverQuota || plan.bytes == 0 else {
                throw CommandFailure(
                    "the bucket has reached its quota, so nothing was changed: raise that for the "
                        + "rewind, with `weed bucket set \(name) -quota=<size>`")
            }
            try await requireRoom(for: plan.bytes, rewind)
            guard !isDryRun, !isIdle else { return (plan, doubt) }
            if plan.restored > 0 {
                Terminal.error(
                    "weed: to undo this rewind, use -to=\(Moment(notAfter: history.now))")
            }
            return (try await rewind.run(isDryRun: false, report: report), doubt)
        }
    }

    func preview(_ preview: Preview) throws {
        let (_, doubt) = try perform(isDryRun: true) { RepairOutput.add($0, $1, to: preview) }
        if let doubt { throw CommandFailure(doubt) }
    }

    func run() throws {
        let ((summary, doubt), _) = try RepairOutput.print(isJSON: admin.format == .json) {
            try perform(isDryRun: false, report: $0)
        }
        Terminal.error("weed: \(summary.restored) restored")
        var problems: [String] = []
        if summary.lost > 0 {
            problems.append(
                "\(Quantity.count(summary.lost, "object")) cannot be brought back, except from a backup"
            )
        }
        if summary.changed > 0 {
            problems.append(
                "\(Quantity.count(summary.changed, "object")) changed meanwhile, and stayed so: "
                    + "if the faulty job did that, stop it and run the command again")
        }
        if let doubt { problems.append(doubt) }
        guard problems.isEmpty else { throw CommandFailure(problems.joined(separator: "; ")) }
    }
}
