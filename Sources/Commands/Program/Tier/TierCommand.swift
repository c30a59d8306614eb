import ClusterClient
import CommandSupport
import Flags
import Log
import Model
import ReplicaControl

/// `weed tier`: the commands that work on the bucket itself.
enum TierCommand {
    static let command = Command(
        "tier", "List or prune the objects of tiered volumes.",
        details: """
            weed tier list
            weed tier prune -dryRun

            These commands reach the bucket with the [tier] settings of their own security.toml. To move \
            volumes there, use `weed volume tier` or `weed collection set -tierAfter`.
            """, commands: [List.command, Prune.command])

    private struct List: Runnable {
        static let command = Command(
            "list", "List the volumes' data in the bucket.",
            details: """
                weed tier list -o json

                A folder is used by this cluster, retired so that prune deletes it, or unlisted. An unlisted \
                one may belong to another cluster.
                """, List.init)

        let admin: AdminFlags

        init(_ flags: FlagReader) { admin = AdminFlags(flags) }

        func run() throws {
            let rows = try TierSurvey(admin.masters).rows()
            guard admin.format == .text else { return Terminal.out(json(rows)) }
            var table = TextTable("VOLUME#", "KEY", "OBJECTS#", "SIZE#", "STATE")
            for row in rows {
                table.add(
                    "\(row.folder.volume)", row.key, "\(row.objects)",
                    Quantity.size(row.bytes), row.state.rawValue)
            }
            Terminal.out(table.text)
        }
    }

    private struct Prune: Previewable {
        static let command = Command(
            "prune", "Delete the objects that no volume needs any more.",
            details: """
                weed tier prune -dryRun
                weed tier prune -yes

                Servers never delete objects, so those of decoded, deleted and expired volumes stay until this \
                command. Snapshots of the servers' disks from before may need them. Never run it on a cluster \
                that was started from a copy of another one's disks.
                """, DryRun.option(Prune.init))

        let admin: AdminFlags
        let isConfirmed: Bool

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags, isDestructive: true)
            isConfirmed = Confirmation.isGiven(flags)
        }

        func preview(_ preview: Preview) throws {
            for row in try TierSurvey(admin.masters).rows() where row.state == .retired {
                preview.add(row.key, volume: row.folder.volume) {
                    "would be deleted: \(amount([row]))"
                }
            }
        }

        func run() throws {
            let survey = try TierSurvey(admin.masters)
            let rows = try survey.rows()
            let retired = rows.filter { $0.state == .retired }
            let unlisted = rows.filter { $0.state == .unlisted }
            if !retired.isEmpty {
                try Confirmation.ask("retired: \(amount(retired))", isGiven: isConfirmed)
            }
            var deleted: [TierSurvey.Row] = []
            defer {
                Terminal.out(admin.format == .json ? json(deleted) : "deleted \(amount(deleted))")
            }
            for row in retired where try survey.delete(row) {
                deleted.append(row)
                if admin.format == .text { Terminal.out("\(row.key): deleted") }
            }
            if !unlisted.isEmpty {
                Terminal.error(
                    "weed: kept \(amount(unlisted)) that this cluster does not know: see `weed tier list`"
                )
            }
        }
    }

    /// Describes the number and size of the objects in some folders, as in "3 objects (40 MB)".
    private static func amount(_ rows: [TierSurvey.Row]) -> String {
        Quantity.count(rows.reduce(0) { $0 + $1.objects }, "object")
            + " (\(Quantity.size(rows.reduce(0) { $0 &+ $1.bytes })))"
    }

    private static func json(_ rows: [TierSurvey.Row]) -> String {
        var json = JSONWriter(pretty: true)
        json.array { list in
            for row in rows {
                list.object {
                    $0.field("volume", row.folder.volume)
                    $0.field("key", row.key)
                    $0.field("objects", row.objects)
                    $0.field("bytes", row.bytes)
                    $0.field("state", row.state.rawValue)
                }
            }
        }
        return json.text
    }
}
