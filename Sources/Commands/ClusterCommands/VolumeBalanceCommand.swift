import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

extension VolumeAdmin {
    /// `weed cluster balance`.
    struct Balance: Previewable {
        static let command = Command(
            "balance", "Show disk usage per server, or start balancing it.",
            details: """
                weed cluster balance
                weed cluster balance -now

                Masters balance automatically when usage differs widely; -now starts at once. \
                Balancing continues in the background.
                """, DryRun.option(Balance.init))

        let admin: AdminFlags
        let isNow: Bool

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            isNow = flags.isOn("now", "Start balancing now, even if the difference is small.")
        }

        var changesData: Bool { isNow }

        func preview(_ preview: Preview) throws {
            try AdminSession.running(admin.masters) { cluster in
                let found = try await cluster.client.ask(
                    MoveReports.OneBalance.self, "GET", "/vol/balance")
                for server in found.balance.servers {
                    preview.add(server.node) {
                        "holds \(Quantity.size(server.bytes)); whole volumes would be moved to approach "
                            + Quantity.size(server.wanted)
                    }
                }
            }
        }

        func run() throws {
            let method = isNow ? "POST" : "GET"
            let balance = try ClusterClient.with(masters: admin.masters) {
                client async throws(CommandFailure) in
                try await client.ask(MoveReports.OneBalance.self, method, "/vol/balance").balance
            }
            Terminal.out(admin.format == .json ? balance.json : balance.text)
        }
    }
}

extension MoveReports.Balance {
    fileprivate var text: String {
        var table = TextTable("VOLUME SERVER", "DISK TYPE", "USED#", "TARGET#")
        for server in servers {
            table.add(
                server.node, server.diskType.isEmpty ? "hdd" : server.diskType,
                Quantity.size(server.bytes), Quantity.size(server.wanted))
        }
        let moves = state == "running" ? "balancing in progress" : "no moves in progress"
        return "\(table.text)\n\nlargest difference \(Int((spread * 100).rounded())) %, \(moves)"
            + (state == "off" ? ": automatic balancing is disabled" : "")
    }

    fileprivate var json: String {
        var json = JSONWriter(pretty: true)
        json.encode(self)
        return json.text
    }
}
