import AdminClient
import ClusterClient
import CommandSupport
import Flags
import Model
import Platform
import ReplicaControl

/// `weed collection set`: changes the rule of a collection, or restores rules from a file.
struct SetRuleCommand: Previewable {
    static let command = Command(
        "set", "Set a collection's defaults, quota, and steps by age.",
        details: """
            weed collection set pics -replication=001 -disk=ssd -quota=2TB
            weed collection set pics -moveAfter=7d -moveTo=hdd -encodeAfter=30d -shards=4+2
            weed collection set 'logs-*' -encodeAfter=2d -dryRun
            weed collection set pics -tierAfter=180d
            weed collection set pics -quota=none
            weed collection set -from=/backup/rules.json

            Only the named fields change, and the value none removes one. A collection follows the \
            rule with its name, or else the longest pattern. An age is the time since a volume's \
            last upload, overwrite, undelete or decode, in s, m, h, d, w, M or y. For an S3 bucket, \
            use `weed bucket set`.
            """, DryRun.option(SetRuleCommand.init))

    /// The change of one rule, as the parameters of its request.
    private struct Change {
        let name: String
        let fields: [(field: CollectionRule.Field, value: String)]
        let isCleared: Bool

        /// The rules with a name come first and then the longest patterns, so that no pattern
        /// applies for a while to a collection that a later rule exempts.
        var precedence: Int { CollectionRule(name: name).isPattern ? name.utf8.count : .max }

        var parameters: [(String, String)] {
            fields.map { ($0.field.rawValue, $0.value) } + [("clear", "\(isCleared)")]
        }
    }

    private let admin: AdminFlags
    private let fields: [(field: CollectionRule.Field, value: String)]
    private let isCleared, isForced, isConfirmed: Bool
    private let file, name: String?

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags)
        // A variable such as WEED_TTL is meant for uploads, and must not end up in a rule.
        (fields, isCleared, file, isForced) = flags.commandLineOnly { flags in
            (
                CollectionRule.Field.allCases.compactMap { field in
                    flags.optional(field.rawValue, as: String.self, field.help).map { (field, $0) }
                },
                flags.isOn("clear", "Remove the rule, or all fields that are not named."),
                flags.path("from", "Replace the rules that this JSON file names; others stay."),
                flags.isOn(
                    "force",
                    "Accept a bucket's name, or a replication or disk type that lacks servers.")
            )
        }
        isConfirmed = Confirmation.isGiven(flags)
        name = flags.optionalArgument(
            "name", "Collection, '' for the default one, or a pattern such as 'logs-*'.")
    }

    func check() throws {
        guard file == nil else {
            guard name == nil, fields.isEmpty, !isCleared else {
                throw UsageError("-from takes neither a collection nor fields")
            }
            return
        }
        guard let name else { throw UsageError("name a collection, or give -from") }
        guard isCleared || !fields.isEmpty else {
            throw UsageError("give a field, such as -quota=2TB, or -clear")
        }
        var rule = CollectionRule(name: name)
        for (field, value) in fields {
            do {
                try rule.set(field, to: value)
            } catch {
                throw UsageError("-\(error)")
            }
        }
    }

    private func changes() throws -> [Change] {
        guard let file else {
            return [Change(name: name ?? "", fields: fields, isCleared: isCleared)]
        }
        let text = try SettingsText.read(file, limit: RuleFile.sizeLimit)
        let rules = try RuleFile.parse(Array(text.utf8), of: file)
        try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
            try await cluster.requireRoom(for: rules)
        }
        return rules.map { rule in
            let fields = CollectionRule.Field.allCases.compactMap { field in
                rule[field].map { (field, $0) }
            }
            return Change(name: rule.name.text, fields: fields, isCleared: true)
        }
    }

    func preview(_ preview: Preview) throws {
        preview.show(output(try plan(try changes())))
    }

    func run() throws {
        let changes = try changes()
        // The dry run keeps a refused rule from leaving a file half applied.
        let planned = try plan(changes)
        let expiring = zip(changes, planned).compactMap { change, report in
            change.fields.contains { $0.field == .ttl }
                ? report.rule[.ttl].map { "\(change.name.shellWord) after \($0)" } : nil
        }
        if !expiring.isEmpty {
            try Confirmation.ask(
                Terminal.line(
                    "new files that name no TTL will be deleted from \(expiring.listed())"),
                to: "let them expire", otherwise: "nothing was changed", isGiven: isConfirmed)
        }
        Terminal.out(output(try send(changes, isDryRun: false)))
        if planned.contains(where: {
            ["", "*"].contains($0.rule.name.text) && $0.rule.quotaBytes != nil
        }) {
            Terminal.error(
                "weed: warning: filers keep their logs in the default collection, and hang once it "
                    + "has reached a quota; if you run one, give '' a rule without a quota")
        }
    }

    /// Makes a dry run, and refuses a bucket's name, for which a rule would do nothing.
    private func plan(_ changes: [Change]) throws -> [RuleReport] {
        let planned = try send(changes, isDryRun: true)
        guard !isForced, let bucket = name.flatMap({ BucketName($0) }), !planned[0].rule.isEmpty,
            planned[0].collections?.isEmpty != false
        else { return planned }
        let names = try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
            try await cluster.volumes(collection: bucket.namesCollection)
        }
        guard !names.isEmpty else { return planned }
        let flags = fields.map { " -\($0.field.rawValue)=\($0.value.shellWord)" }.joined()
        let command = PrintedCommand.weed(
            "bucket set \(bucket)\(flags)",
            master: admin.masters.isGiven ? admin.masters.argument : nil)
        throw CommandFailure(
            Terminal.line(
                "\(bucket) is a bucket, whose collection is \(bucket.dataCollection), so this rule "
                    + "would not apply to it: run \(command), or add -force if you mean an ordinary "
                    + "collection"))
    }

    private func send(_ changes: [Change], isDryRun: Bool) throws -> [RuleReport] {
        let options = [("force", "\(isForced)"), ("dryRun", "\(isDryRun)")]
        return try AdminSession.with(admin.masters) { [file] cluster async throws(CommandFailure) in
            var reports: [(position: Int, report: RuleReport)] = []
            for (position, change) in changes.enumerated().sorted(by: {
                $0.element.precedence > $1.element.precedence
            }) {
                do throws(CommandFailure) {
                    reports.append(
                        (
                            position,
                            try await cluster.changeRule(change.name, change.parameters + options)
                        ))
                } catch {
                    guard file != nil else { throw error }
                    let state =
                        isDryRun ? "nothing was changed" : "\(reports.count) others were set"
                    throw CommandFailure(
                        "the rule for \(change.name.shellWord): \(error); \(state)")
                }
            }
            return reports.sorted { $0.position < $1.position }.map(\.report)
        }
    }

    private func output(_ reports: [RuleReport]) -> String {
        guard admin.format == .json else { return RulesCommand.text(reports) }
        guard file == nil else { return RuleReport.json(reports) }
        var json = JSONWriter(pretty: true)
        json.object(reports[0].write)
        return json.text
    }
}

extension CollectionRule.Field {
    var help: String {
        switch self {
        case .replication: "Replication of uploads that name none, such as 001."
        case .ttl: "TTL of uploads that name none, such as 30d. Asks for confirmation."
        case .disk: "Disk type of uploads that name none, such as ssd."
        case .quota: "Refuse new files once the collection holds this much, such as 2TB or 500GiB."
        case .moveAfter: "Move volumes of this age, such as 7d, to the disk type -moveTo."
        case .moveTo: "The disk type for -moveAfter, such as hdd."
        case .encodeAfter:
            "Erasure-code volumes of this age, such as 30d. With `never`, none is encoded by age."
        case .tierAfter:
            "Move the data of volumes of this age, such as 180d, into the object store."
        case .writableVolumes:
            "The number of volumes that take uploads. Default: it follows the load."
        case .shards:
            "Data and parity shards of its encodings, such as 4+2. Default: -encodeShards."
        }
    }
}
