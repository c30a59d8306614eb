import BucketMessages
import Buckets
import ClusterClient
import ClusterCommands
import CommandSupport
import Flags
import Gateway
import Model
import ReplicaControl

/// `weed bucket create` and `weed bucket set`, which take the same settings.
struct BucketSetCommand: Previewable, Sendable {
    static let create = Command(
        "create", "Create a bucket, unless it exists, and apply any settings.",
        details: """
              weed bucket create photos
              weed bucket create photos -replication=001 -quota=2TB -public

            The flags are those of `weed bucket set`. `weed key create` makes a key for the bucket.
            """, DryRun.option { BucketSetCommand($0, creates: true) })

    static let set = Command(
        "set", "Set a bucket's quota, replication, encoding, tier or public reading.",
        details: """
              weed bucket set photos -quota=2TB
              weed bucket set photos -replication=001
              weed bucket set photos -encodeAfter=30d -shards=4+2 -tierAfter=180d
              weed bucket set photos -public

            Only the named settings change, and the value none removes one. A new replication also \
            reaches the existing data: the command asks first, and waits for the copies.
            """, DryRun.option { BucketSetCommand($0, creates: false) })

    /// What the command finds before it changes anything.
    private struct Plan {
        var isNew = false
        var rule: BucketRuleChange.Plan?
        /// Whether the policy must change, and the public actions of the one that it replaces.
        var replacedPolicy: [String]?
    }

    private let admin: AdminFlags
    private let rule: BucketRuleChange
    private let isPublic: Bool?
    private let isConfirmed, creates: Bool
    private let name: String

    private init(_ flags: FlagReader, creates: Bool) {
        self.creates = creates
        admin = AdminFlags(flags)
        rule = BucketRuleChange(flags)
        for synonym in ["publicRead", "public-read", "anonymous"] {
            flags.accept(synonym, for: "public")
        }
        flags.accept("private", for: "public", value: "false")
        flags.advise(on: "public", "Write -public to let everyone read, or -public=false.")
        let isOn = flags.commandLineOnly {
            $0.isOn("public", "Let everyone read the objects; =false ends all public access.")
        }
        isPublic = flags.isSet("public") ? isOn : nil
        flags.redirect(
            ["copies", "replicas"], "write -replication=000 for one, 001 for two, or 002 for three")
        flags.redirect(
            ["ttl", "expire", "expiry", "lifecycle", "cors"],
            "set lifecycle and CORS rules with an S3 client, as docs/s3.md shows")
        flags.redirect(["policy", "acl"], "use -public, or an S3 client for another policy")
        flags.redirect(["bucket", "name"], "write the bucket's name without a flag")
        isConfirmed = Confirmation.isGiven(flags)
        name = flags.argument("bucket", "The bucket's name.")
    }

    func check() throws {
        try rule.checked()
        guard creates || !rule.isEmpty || isPublic != nil else {
            throw UsageError(
                "give a setting, such as -quota=2TB, -replication=001 or -public; "
                    + "`weed bucket info` shows the present ones")
        }
    }

    private func plan(_ bucket: BucketName, _ session: BucketSession) throws -> Plan {
        var plan = Plan()
        plan.isNew = try session.run(in: name) { handle in
            guard creates else {
                _ = try await BucketLife(handle).creationTime()
                return false
            }
            do {
                return try await BucketLife(handle).needsCreation()
            } catch let error as BucketError where error.kind == .full && rule.choosesServers {
                // The leader has judged the default settings, which the new rule replaces.
                return true
            }
        }
        if !rule.isEmpty { plan.rule = try rule.plan(for: bucket, at: admin.masters) }
        guard let isPublic else { return plan }
        let old = plan.isNew ? nil : try session.run(in: name) { try await BucketDocuments(of: $0) }
        let actions = old?.publicActions ?? []
        if isPublic ? old?.isPublic != true : !actions.isEmpty { plan.replacedPolicy = actions }
        return plan
    }

    private func printNotes(_ plan: Plan) {
        var notes = plan.rule?.notes ?? []
        if let actions = plan.replacedPolicy, !actions.isEmpty {
            notes.append("this replaces a policy that allows everyone \(actions.listed())")
        }
        if isPublic == false {
            notes.append(
                "an identity anonymous in the key file keeps its actions: see `weed key list`")
        }
        for note in notes { Terminal.error(Terminal.line("weed: \(note)")) }
    }

    func preview(_ preview: Preview) throws {
        let plan = try plan(BucketSession.bucket(name), BucketSession(admin))
        let steps: [String?] = [
            plan.isNew ? "would be created" : nil, plan.rule.map { "would get \($0.flags)" },
            plan.rule?.dataChange,
            plan.replacedPolicy.map { _ in "would become \(isPublic == true ? "public" : "private")"
            },
        ]
        for case let step? in steps { preview.add("bucket \(name)") { step } }
        printNotes(plan)
    }

    func run() throws {
        let bucket = try BucketSession.bucket(name)
        let session = try BucketSession(admin)
        let plan = rule.isEmpty && isPublic == nil ? Plan() : try plan(bucket, session)
        if let change = plan.rule?.dataChange {
            try Confirmation.ask(
                "bucket \(name): \(change)", to: "change it", otherwise: "nothing was changed",
                isGiven: isConfirmed)
        }
        printNotes(plan)
        // The rule comes first, so that a new bucket never has the default replication.
        if !rule.isEmpty { try rule.apply(to: bucket, at: admin.masters) }
        if creates { try session.run(in: name) { try await BucketLife($0).create() } }
        if plan.replacedPolicy != nil, let isPublic {
            try session.run(in: name) { try await BucketDocuments.setPublic(isPublic, in: $0) }
        }
        try rule.replicate(bucket, at: admin.masters)
        let settings = [plan.rule?.flags, isPublic.map { $0 ? "-public" : "-public=false" }]
            .compactMap(\.self).joined(separator: " ")
        let status = creates ? "ready" : "set"
        admin.format.print(
            Terminal.line("bucket \(name) is \(status)" + (settings.isEmpty ? "" : ": \(settings)"))
        ) {
            $0.field("bucket", name)
            $0.field("status", status)
        }
    }
}
