import AdminClient
import AdminDocuments
package import ClusterClient
import CommandSupport
package import Flags
package import Model
import ReplicaControl

/// The flags by which `weed bucket set` and `create` change a bucket's rule and its existing data.
package struct BucketRuleChange: Sendable {
    /// What a change would do.
    package struct Plan: Sendable {
        /// The fields that would change, as flags.
        package let flags: String
        /// The effect on existing data, if it has any.
        package let dataChange: String?
        package let notes: [String]
    }

    private let fields: [(field: CollectionRule.Field, value: String)]
    private let isForced: Bool

    package init(_ flags: FlagReader) {
        for (synonym, name) in [
            ("maxSize", "quota"), ("max-size", "quota"), ("size", "quota"), ("limit", "quota"),
            ("encode", "encodeAfter"), ("encoding", "shards"), ("ec", "shards"),
            ("tier", "tierAfter"),
        ] { flags.accept(synonym, for: name) }
        // A variable such as WEED_REPLICATION is meant for uploads, and must not end up in a rule.
        fields = flags.commandLineOnly { flags in
            CollectionRule.Field.allCases.filter { $0 != .ttl }.compactMap { field in
                flags.optional(field.rawValue, as: String.self, Self.help(field)).map {
                    (field, $0)
                }
            }
        }
        isForced = flags.commandLineOnly {
            $0.isOn("force", "Accept a replication, disk type or tier that lacks servers.")
        }
    }

    private static func help(_ field: CollectionRule.Field) -> String {
        switch field {
        case .replication:
            "Copies of new and existing data: 000 for one, 001 for two, 002 for three."
        case .disk: "Disk type of new data, such as ssd."
        case .quota: "Refuse puts once the bucket holds this much, such as 2TB or 500GiB."
        default: field.help
        }
    }

    package var isEmpty: Bool { fields.isEmpty }

    /// Whether the change decides which servers the bucket needs.
    package var choosesServers: Bool {
        fields.contains { [.replication, .disk].contains($0.field) }
    }

    /// Returns the fields that the flags set, or throws if a value is invalid.
    @discardableResult
    package func checked() throws(UsageError) -> CollectionRule {
        var rule = CollectionRule(name: "")
        for (field, value) in fields {
            do throws(RuleError) {
                try rule.set(field, to: value)
            } catch {
                throw UsageError(
                    "-\(error)" + (field == .replication ? ". \(Self.help(field))" : ""))
            }
        }
        return rule
    }

    /// Sends the change, in which a bucket's first rule keeps the fields of the pattern that applied.
    private func send(
        for bucket: BucketName, _ state: BucketStorageState, isDryRun: Bool, _ cluster: AdminSession
    ) async throws -> RuleReport {
        let pattern = state.report.flatMap { $0.rule.isPattern ? $0.rule : nil }
        let inherited = CollectionRule.Field.allCases.compactMap { field in
            fields.contains { $0.field == field }
                ? nil : pattern?[field].map { (field.rawValue, $0) }
        }
        return try await cluster.changeRule(
            bucket.dataCollection,
            inherited + fields.map { ($0.field.rawValue, $0.value) }
                + [("force", "\(isForced)"), ("dryRun", "\(isDryRun)")])
    }

    /// Returns what ``apply(to:at:)`` would do, or throws why it would fail.
    package func plan(for bucket: BucketName, at masters: MasterList) throws -> Plan {
        let wanted = try checked().replication
        return try session(masters) { cluster in
            let state = try await BucketStorageState(bucket, cluster)
            let report = try await send(for: bucket, state, isDryRun: true, cluster)
            if report.rule.isEmpty { try await requireNoPattern(for: bucket, cluster) }
            let changed = state.data.filter { !$0.hasBase && $0.info.replication != wanted }
            var dataChange: String?
            var notes: [String] = []
            if let wanted, !changed.isEmpty {
                try await cluster.checkUnlocked()
                let old = Set(changed.map(\.replication)).sorted().listed()
                let volumes = Quantity.count(changed.count, "volume")
                dataChange =
                    "its data in \(volumes) would go from replication \(old) to "
                    + "\(wanted), which keeps \(Quantity.count(wanted.copies, "copy", "copies"))"
            }
            if wanted != nil, state.data.contains(where: \.hasBase) {
                notes.append("encoded and tiered data keeps its form")
            }
            let rule = report.rule
            if wanted == nil, fields.contains(where: { $0.field == .replication }) {
                notes.append("existing data keeps its replication")
            }
            if rule.encodeAfter == nil, fields.contains(where: { $0.field == .shards }) {
                notes.append(
                    "-shards starts no encoding: for that, add an age such as -encodeAfter=30d")
            }
            // Without an encoding, the leader can only warn of the replicas that this command changes.
            let encodes = rule.shards != nil || rule.encodeAfterSeconds != nil
            if dataChange == nil || encodes, let warning = report.warning { notes.append(warning) }
            if let due = report.collections?.first, due.dueVolumes > 0 {
                notes.append("\(Quantity.size(due.dueBytes)) is old enough for its next step now")
            }
            let flags = fields.map { "-\($0.field.rawValue)=\($0.value.shellWord)" }
            return Plan(flags: flags.joined(separator: " "), dataChange: dataChange, notes: notes)
        }
    }

    /// Throws if a pattern would bring back a removed field, since an empty rule cannot exist.
    private func requireNoPattern(for bucket: BucketName, _ cluster: AdminSession) async throws {
        let patterns = (try await cluster.rules() ?? []).map(\.rule).filter {
            $0.isPattern && $0.matches(bucket.dataCollection)
        }
        guard let pattern = patterns.max(by: { $0.name.text.utf8.count < $1.name.text.utf8.count }),
            fields.contains(where: { pattern[$0.field] != nil })
        else { return }
        throw CommandFailure(
            "bucket \(bucket) would have no setting of its own, and so follow the rule "
                + "\(pattern.name.text.shellWord), which has \(pattern.flags): set another field too, "
                + "such as -replication")
    }

    /// Stores the rule, which new data follows.
    package func apply(to bucket: BucketName, at masters: MasterList) throws {
        try session(masters) { cluster in
            let state = try await BucketStorageState(bucket, cluster)
            _ = try await send(for: bucket, state, isDryRun: false, cluster)
        }
    }

    /// Gives the existing data the new replication, if there is one, and waits for the replicas.
    ///
    /// No replica is given up unverified, because only `weed volume replication -yes` may lose files.
    package func replicate(_ bucket: BucketName, at masters: MasterList) throws {
        guard let wanted = try checked().replication else { return }
        try session(masters) { cluster in
            let state = try await BucketStorageState(bucket, cluster)
            let pending = state.data.filter {
                !$0.hasBase && ($0.info.replication != wanted || $0.members.count != wanted.copies)
            }
            guard !pending.isEmpty else { return }
            // Names come last, because the leader keeps them as strong as their data.
            for volumes in [pending, state.names] {
                let failed = await Self.replicate(volumes.map(\.volume), as: wanted, cluster)
                guard failed > 0 else { continue }
                throw CommandFailure(
                    "the settings of bucket \(bucket) are stored, but \(Quantity.count(failed, "volume")) "
                        + "could not get the replication: fix the causes above, and run this again. "
                        + "Only `weed volume replication -yes` proceeds without a replica")
            }
        }
    }

    /// Returns the number of volumes that have failed.
    private static func replicate(
        _ ids: [VolumeID], as wanted: ReplicaPlacement, _ cluster: AdminSession
    ) async -> Int {
        var failed = 0
        await Window.inOrder(ids, width: AdminSession.parallelJobs) {
            id -> (line: String, isDone: Bool) in
            do throws(CommandFailure) {
                let text = try await VolumeAdmin.Replication.submit(
                    wanted, of: id, isConfirmed: false, cluster)
                return ("volume \(id): \(text)", true)
            } catch {
                return ("volume \(id): \(error)", false)
            }
        } deliver: { result in
            if !result.isDone { failed += 1 }
            Terminal.error(Terminal.line("weed: \(result.line)"))
        }
        return failed
    }

    private func session<Value: Sendable>(
        _ masters: MasterList, _ body: @escaping @Sendable (AdminSession) async throws -> Value
    ) throws -> Value {
        try AdminSession.with(masters) { cluster async throws(CommandFailure) in
            try await CommandFailure.catching { try await body(cluster) }
        }
    }
}
