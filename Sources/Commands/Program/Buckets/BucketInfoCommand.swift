import Buckets
import ClusterClient
import ClusterCommands
import CommandSupport
import Flags
import Gateway
import Model
import ReplicaControl

/// `weed bucket info`: shows one bucket's contents, protection and settings.
struct BucketInfoCommand: Runnable {
    static let command = Command(
        "info", "Show a bucket's objects, disk use, protection and settings.",
        details: """
              weed bucket info photos

            The command reads every name, so its time grows with the number of objects. The disk use \
            has all copies and the deleted data that awaits a vacuum, and lags by a few seconds. The \
            exit code is 1 if a part of the bucket cannot be read.
            """, BucketInfoCommand.init)

    /// One line of the text, with the JSON fields that say the same.
    private struct Fact {
        let label: String
        let text: String?
        let fields: (inout JSONWriter) -> Void

        init(_ label: String, _ text: String?, fields: @escaping (inout JSONWriter) -> Void) {
            self.label = label
            self.text = text
            self.fields = fields
        }
    }

    private let admin: AdminFlags
    private let name: String

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags)
        flags.advise(on: "<bucket>", "`weed bucket list` shows all buckets.")
        name = flags.argument("bucket", "The bucket's name.")
    }

    func run() throws {
        let bucket = try BucketSession.bucket(name)
        let session = try BucketSession(admin)
        let storage = try BucketStorageState.read(bucket, at: admin.masters)
        // What the leader knows is still worth showing while the names cannot be read.
        let patience = storage.isReadable ? BucketSession.showPatience : .zero
        let contents = Result { [name] in
            try session.run(in: name) {
                try await BucketLife($0).requireReachable(within: patience)
                let usage = try await BucketLife($0).usage()
                let documents = try await BucketDocuments(of: $0)
                let uploads = try await BucketLife($0).uploadCount()
                return (usage: usage, documents: documents, uploads: uploads)
            }
        }
        if storage.isReadable { _ = try contents.get() }
        let found = try? contents.get()
        var facts = [Fact("Bucket", name) { [name] in $0.field("bucket", name) }]
        if let usage = found?.usage {
            facts.append(Fact("Objects", "\(usage.objects)") { $0.field("objects", usage.objects) })
            facts.append(
                Fact("Size", Quantity.size(usage.bytes)) { $0.field("bytes", usage.bytes) })
        }
        if let uploads = found?.uploads { facts.append(Self.fact(ofUploads: uploads)) }
        facts += Self.facts(of: storage) + Self.settings(storage.report)
        if let documents = found?.documents { facts += Self.facts(of: documents) }
        if found != nil {
            let reach = Result { try session.run(in: name) { try await RewindReach(of: $0) } }
            facts.append(Self.fact(of: reach))
        }
        let lines = facts.compactMap { fact in
            fact.text.map {
                Terminal.line(
                    "\(fact.label):" + String(repeating: " ", count: max(1, 13 - fact.label.count))
                        + $0)
            }
        }
        admin.format.print(lines.joined(separator: "\n")) { for fact in facts { fact.fields(&$0) } }
        guard storage.isReadable else {
            throw CommandFailure("a part of bucket \(name) cannot be read: see `weed status`")
        }
    }

    private static func facts(of storage: BucketStorageState) -> [Fact] {
        let tiered = storage.tieredBytes
        let disk =
            Quantity.size(storage.diskBytes)
            + (tiered > 0 ? ", and \(Quantity.size(tiered)) in the object store" : "")
        let forms = storage.forms
        let stored = forms.map { "\($0.text) in \(Quantity.count($0.volumes, "volume"))" }
        let protection = storage.isReadable ? storage.protection : nil
        let survival = protection.map { protection in
            guard protection.servers > 0 else { return "no loss of a server or its disk" }
            let losses =
                protection.hosts == 0 && protection.readOnlyLosses.isEmpty
                ? Quantity.count(protection.servers, "volume server") + ", but not of a machine"
                : protection.description
            return "the loss of \(losses)" + (protection.limitOfChanges.map { "; \($0)" } ?? "")
        }
        return [
            Fact("On disk", disk) {
                $0.field("diskBytes", storage.diskBytes)
                $0.field("tieredBytes", tiered)
            },
            Fact("Stored as", forms.isEmpty ? "no data yet" : stored.joined(separator: ", ")) {
                $0.array("storedAs") { list in
                    for form in forms {
                        list.object {
                            $0.field("form", form.text)
                            $0.field("volumes", form.volumes)
                        }
                    }
                }
            },
            Fact("Survives", storage.isReadable ? survival : "nothing: a part is unavailable") {
                $0.field("readable", storage.isReadable)
                if let protection { $0.field("survives", document: protection) }
            },
        ]
    }

    private static func fact(ofUploads count: Int) -> Fact {
        let text =
            "\(Quantity.count(count, "multipart upload")), whose parts take space and quota; "
            + "a lifecycle rule can abort old ones"
        return Fact("Incomplete", count > 0 ? text : nil) { $0.field("incompleteUploads", count) }
    }

    private static func fact(of reach: Result<RewindReach, any Error>) -> Fact {
        switch reach {
        case .success(let reach):
            let time = Moment(notBefore: reach.earliest).description
            return Fact("Rewinds to", time + (reach.isSinceCreation ? ", its creation" : "")) {
                $0.field("rewindsTo", time)
            }
        case .failure(let error): return Fact("Rewinds to", "unknown: \(error)") { _ in }
        }
    }

    private static func settings(_ report: RuleReport?) -> [Fact] {
        let rule = report?.rule ?? CollectionRule(name: "")
        let use = report?.collections?.first
        let quota = rule.quotaBytes.map {
            "\(Quantity.size($0)), of which \(Quantity.size(use?.bytes ?? 0)) is used"
                + (use?.overQuota == true ? ", so puts are refused" : "")
        }
        let origin = rule.isPattern ? ", from the rule \(rule.name.text.shellWord)" : ""
        return [
            Fact("Quota", quota ?? "none") { $0.field("overQuota", use?.overQuota == true) },
            Fact("Settings", rule.isEmpty ? "the cluster's defaults" : rule.flags + origin) {
                $0.object("settings") { if !rule.isEmpty { RuleReport(rule).write(to: &$0) } }
            },
            Fact("Waiting", use?.obstacle) {
                if let obstacle = use?.obstacle { $0.field("obstacle", obstacle) }
            },
        ]
    }

    private static func facts(of documents: BucketDocuments) -> [Fact] {
        let actions = documents.publicActions
        let access =
            actions.isEmpty
            ? "no, unless the key file has an identity anonymous"
            : (documents.isPublic ? "yes" : "in part") + ", everyone has \(actions.listed())"
        return [
            Fact("Public", access) {
                $0.field("public", documents.isPublic)
                $0.array("publicActions") { list in for action in actions { list.value(action) } }
            },
            Fact("CORS", documents.hasCORS ? "has rules" : "none") {
                $0.field("cors", documents.hasCORS)
            },
            Fact("Lifecycle", documents.hasLifecycle ? "has rules" : "none") {
                $0.field("lifecycle", documents.hasLifecycle)
            },
        ]
    }
}
