import Backup
import BucketMessages
import Buckets
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl
import StorageCommands

/// `weed bucket history`: lists the versions of one object.
struct BucketHistoryCommand: Runnable, Sendable {
    static let command = Command(
        "history", "List the versions of an object that are still on disk.",
        details: """
              weed bucket history photos 2026/cat.jpg

            The list has the last \(PastRecord.limit) changes, oldest first. To bring a version back, give \
            its time to `weed bucket rewind -object=2026/cat.jpg -to=<time> photos`. The command reads \
            every name, so its time grows with the number of objects.
            """, BucketHistoryCommand.init)

    private let admin: AdminFlags
    private let words: [String]

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags)
        let object = flags.commandLineOnly {
            $0.optional("object", as: String.self, "The object's name, in place of <object>.")
        }
        let bucket = flags.argument("bucket", "The bucket's name.")
        let given = flags.arguments("object", isRequired: false, "The object's name.")
        // A path such as `photos/cat.jpg` names both, as in other S3 tools.
        words =
            bucket.split(separator: "/", maxSplits: 1).map(String.init) + given
            + (object.map { [$0] } ?? [])
    }

    func check() throws {
        guard words.count == 2, !words[1].isEmpty else {
            throw UsageError("name a bucket and one object, such as: photos 2026/cat.jpg")
        }
        try ObjectFlags.check(prefix: nil, object: words[1])
    }

    func run() throws {
        let name = Array(words[1].utf8)
        let (history, versions) = try BucketSession(admin).run(in: words[0]) { bucket in
            let history = try await BucketHistory(of: bucket)
            let versions = try await PastRecord.list(name, in: history)
            return (history, versions)
        }
        var table = TextTable("TIME", "SIZE#", "ETAG", "STATE")
        var json = JSONWriter()
        json.array { json in
            for version in versions {
                let time = Moment(notBefore: version.time).description
                let record = version.record
                table.add(
                    time, record.map { Quantity.size($0.contentSize) } ?? "",
                    record?.etag.description ?? "", version.state.rawValue)
                json.object { json in
                    json.field("time", time)
                    json.field("state", version.state.rawValue)
                    guard let record else { return }
                    json.field("bytes", record.contentSize)
                    json.field("etag", record.etag.description)
                }
            }
        }
        if admin.format == .json || !versions.isEmpty {
            Terminal.out(admin.format == .json ? json.text : table.text)
        }
        for failure in history.failures {
            Terminal.error(Terminal.line("weed: a replica of the names is left out: \(failure)"))
        }
        if history.beginning > 0 {
            Terminal.error(
                "weed: a vacuum has dropped the bucket's history before \(Moment(notBefore: history.beginning))"
            )
        }
        guard versions.isEmpty else { return }
        throw CommandFailure(
            Terminal.line("bucket \(words[0]) has no version of \(ObjectSelection.quoted(name))"))
    }
}
