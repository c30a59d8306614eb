import AdminClient
import AdminDocuments
import Backup
import ClusterClient
import ClusterCommands
import CommandSupport
import Flags
import Model
import ReplicaControl

/// `weed backup forget`: removes a backup from the leader's reports.
struct ForgetBackupCommand: Previewable {
    static let command = Command(
        "forget", "Stop reporting a backup that is no longer made. Deletes no backup.",
        details: """
            weed backup forget -dir=/backup
            weed backup forget -dir=/backup -collection=pics

            Give the directory and the volumes as the backup did; `weed status` shows the whole \
            command. The directory need not exist. Its next run, if any, is reported again.
            """, DryRun.option(ForgetBackupCommand.init))

    let admin: AdminFlags
    let directory: String
    let scope: ScopeFlags
    let host: String

    init(_ flags: FlagReader) {
        directory = flags.path("dir", default: ".", "The backup directory.")
        host = flags.commandLineOnly {
            $0.value("host", default: "", "Only this machine's, if several use the path.")
        }
        admin = AdminFlags(flags)
        scope = ScopeFlags(flags)
    }

    func check() throws {
        guard !directory.isEmpty else { throw UsageError("-dir must not be empty") }
        _ = try scope.scope()
    }

    func preview(_ preview: Preview) throws {
        let name = Dictionary(
            uniqueKeysWithValues: BackupReporter.name(
                directory: directory, scope: try scope.scope()))
        try AdminSession.running(admin.masters) { cluster in
            await preview.ask(directory) {
                let known = try await cluster.client.find(
                    ClusterReport.self, at: "/cluster/report")?
                    .backups
                let isKnown = (known ?? []).contains {
                    $0.directory == name["directory"] && $0.volumes == name["volumes"]
                        && $0.collection == name["collection"] && (host.isEmpty || $0.host == host)
                }
                guard isKnown else { throw CommandFailure("the leader knows no such backup") }
                return "would be forgotten"
            }
        }
    }

    func run() throws {
        let name =
            BackupReporter.name(directory: directory, scope: try scope.scope())
            + (host.isEmpty ? [] : [("host", host)])
        try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
            guard try await cluster.postToLeader("/vol/backup/forget", name) else {
                throw CommandFailure(
                    "\(cluster.leader.http) keeps no record of backups: it runs SeaweedFS, "
                        + "or with -disableHttp")
            }
        }
        var json = JSONWriter(pretty: true)
        json.object { for (field, value) in name { $0.field(field, value) } }
        Terminal.out(admin.format == .json ? json.text : Terminal.line("\(directory): forgotten"))
    }
}
