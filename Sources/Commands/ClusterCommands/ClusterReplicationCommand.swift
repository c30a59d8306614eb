import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

/// `weed cluster replication`.
struct ClusterReplicationCommand: Previewable {
    static let command = Command(
        "replication", "Show or choose the cluster's default replication.",
        details: """
            weed cluster replication
            weed cluster replication 002

            The masters store the choice. It applies to new volumes for which neither the upload nor \
            a rule names a replication. Existing volumes that have one copy by default get it too, \
            in the background. To change other volumes, use `weed volume replication`.
            """, DryRun.option(ClusterReplicationCommand.init))

    let admin: AdminFlags
    let replication: String?

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags)
        replication = flags.optionalArgument(
            "replication", "Replication setting: three digits, such as 002.")
    }

    var changesData: Bool { replication != nil }

    func check() throws {
        guard let replication, ReplicaPlacement(threeDigits: replication) == nil else { return }
        throw UsageError(
            "\"\(replication)\" is not a replication setting: use three digits, such as 002")
    }

    func preview(_ preview: Preview) throws {
        let report = try ask(isDryRun: true)
        preview.add("default replication") {
            "would be \(report.replication)" + report.copies("would be copied")
        }
    }

    func run() throws {
        let report = try ask(isDryRun: false)
        guard admin.format == .text else {
            var json = JSONWriter(pretty: true)
            json.encode(report)
            return Terminal.out(json.text)
        }
        Terminal.out(
            "default replication: \(report.replication)" + (report.isChosen ? "" : " (not chosen)")
                + report.copies("to copy in the background"))
    }

    private func ask(isDryRun: Bool) throws -> ReplicationReport {
        let parameters = replication.map { [("replication", $0), ("dryRun", "\(isDryRun)")] }
        return try ClusterClient.with(masters: admin.masters) {
            client async throws(CommandFailure) in
            try await client.ask(
                ReplicationReport.self, parameters == nil ? "GET" : "POST", "/vol/replication",
                parameters ?? [])
        }
    }
}

extension ReplicationReport {
    fileprivate func copies(_ fate: String) -> String {
        guard volumesToCopy > 0 else { return "" }
        return
            "; \(Quantity.count(volumesToCopy, "volume")) with \(Quantity.size(bytesToCopy)) \(fate)"
    }
}
