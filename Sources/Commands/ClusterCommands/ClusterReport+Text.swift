import AdminDocuments
import CommandSupport
import Model
import Platform
import ReplicaControl

/// The output of `weed cluster status`.
extension ClusterReport {
    /// Formats a Unix time as an age, or returns an empty string for `nil`.
    private static func ago(_ time: UInt64?) -> String {
        guard let time else { return "" }
        return
            "\(Quantity.time(max(0, Int64(clamping: WallClock.seconds) - Int64(clamping: time)))) ago"
    }

    /// The human-readable report.
    var text: String {
        var parts = troubles.map { issue in
            let since = issue.seconds.map { ", for \(Quantity.time($0))" } ?? ""
            let lines = ["\(issue.title)\(since)"] + issue.reasons.map { "    \($0)" }
            return (lines + ["  \(issue.remedy)"]).map(Terminal.line).joined(separator: "\n")
        }
        parts.insert(
            contentsOf: [verdict, losses].map { $0.map(Terminal.line).joined(separator: "\n") },
            at: 0)
        parts.append(totals.map(Terminal.line).joined(separator: "\n"))
        let tables = [
            masterTable, serverTable, gatewayTable, absentTable("DISCONNECTED", isRunning: false),
            absentTable("MISSING DISKS ON", isRunning: true),
        ]
        parts += tables.filter { !$0.isEmpty }.map(\.text)
        return parts.filter { !$0.isEmpty }.joined(separator: "\n\n")
    }

    /// The first lines, which say what clients meet.
    private var verdict: [String] {
        let counts = copies.map(CopyCount.actual) ?? Quantity.count(volumes ?? 0, "volume")
        let sentences = [
            isHealthy ? "Cluster is healthy: \(bucketSummary?.text ?? counts)." : nil,
            clients.map { "\($0.headline)." },
        ].compactMap(\.self)
        return [sentences.joined(separator: " ")] + (clients?.reasons ?? []).map { "    \($0)" }
    }

    /// The machines and disks that are at fault, and the buckets that they affect.
    private var losses: [String] {
        guard !isHealthy else { return [] }
        let faults = faults ?? []
        var lines = faults.prefix(MachineFault.listLimit).map(\.text)
        if faults.count > MachineFault.listLimit {
            lines.append("\(faults.count - MachineFault.listLimit) more have a fault.")
        }
        if let bytesAtRisk, bytesAtRisk > (faults.map(\.bytesAtRisk).max() ?? 0) {
            lines.append("In all, \(Quantity.size(bytesAtRisk)) lack a copy or a shard.")
        }
        return lines
            + (bucketSummary?.affected ?? []).map {
                "\(Quantity.count($0.buckets, "bucket is", "buckets are")) \($0.form): \($0.names)"
            }
    }

    private var totals: [String] {
        func count(up: Int, down: Int) -> String {
            "\(up) of \(up + down) up" + (down > 0 ? ", \(down) down" : "")
        }
        var lines: [String] = []
        if masters.first?.state != nil {
            let down = masters.count(where: \.isDown)
            let voters = masters.count { $0.role != "learner" }
            let caveat = voters == 2 ? " (two voting masters tolerate no failure)" : ""
            lines.append("Masters:         \(count(up: masters.count - down, down: down))\(caveat)")
        }
        if let serversUp, let serversDown {
            let disks = disksOutOfService ?? 0
            let caveat = ", but \(Quantity.count(disks, "disk is", "disks are")) out of service"
            lines.append(
                "Volume servers:  \(count(up: serversUp, down: serversDown))\(disks > 0 ? caveat : "")"
            )
        }
        if let survives { lines.append("Data survives:   \(survives)") }
        if let buckets, let gateways {
            let limited = bucketsWithoutSpare ?? 0
            let limit = " (writes to \(limited) can stop while one server is off)"
            lines.append("Buckets:         \(buckets)\(limited > 0 ? limit : "")")
            lines.append("S3 gateways:     \(gateways.isEmpty ? "none seen" : gateways.listed(8))")
            for (index, group) in (bucketSummary?.stored ?? []).enumerated() {
                let label = index == 0 ? "Bucket data:     " : "                 "
                lines.append("\(label)\(group.form): \(group.names)")
            }
        }
        if let mirror {
            var status = MirrorStatus()
            status.lag = mirror.lagSeconds?.seconds.map { .seconds($0) }
            lines.append("Mirror:          \(mirror.role), lag \(status.lagText)")
        }
        if let lastBackup, let age = lastBackup.ageSeconds {
            let isWhole = lastBackup.volumes == nil && lastBackup.collection == nil
            lines.append(
                "Last backup:     \(Quantity.time(Int64(clamping: age))) ago, to \(lastBackup.directory)"
                    + (isWhole ? "" : ", of some volumes only"))
        } else if backups != nil {
            lines.append("Last backup:     none is complete")
        }
        if !isHealthy, let copies, !copies.isEmpty {
            lines.append("Configured:      \(CopyCount.configured(copies))")
        }
        if isHealthy, bucketSummary != nil, let copies, !copies.isEmpty {
            lines.append(
                "Volumes:         \(CopyCount.configured(copies)), including the buckets' names")
        }
        if let encodedSurvive {
            let limit = encodedSurvive.limitOfChanges.map { "; \($0)" } ?? ""
            lines.append("Encoded volumes: survive the loss of \(encodedSurvive)\(limit)")
        }
        if let freeBytes, let usable {
            let choices = usable.map { space -> String in
                let disk = space.diskType == "hdd" ? "" : " on \(space.diskType)"
                return "\(Quantity.size(space.bytes)) with replication \(space.replication)\(disk)"
            }
            lines.append("Free, raw:       \(Quantity.size(freeBytes))")
            lines.append("Usable:          up to \(choices.joined(separator: ", or "))")
        }
        return lines
    }

    /// Returns the label of a state; one from a later release is shown as it was sent.
    private static func label(_ state: Reported<NodeState>?) -> String {
        state?.name?.label ?? state?.description ?? "unknown"
    }

    private var masterTable: TextTable {
        var table = TextTable("MASTER", "ROLE", "ENTRIES BEHIND#", "STATE", "VERSION")
        for master in masters {
            let behind = master.isDown ? nil : master.behind
            table.add(
                master.address, master.role, behind.map { "\($0)" } ?? "", Self.label(master.state),
                master.version ?? "unknown")
        }
        return table
    }

    private var serverTable: TextTable {
        var table = TextTable(
            "VOLUME SERVER", "DISK", "DATA CENTER", "RACK", "VOLUMES#", "SHARDS#", "SLOTS#",
            "FREE#",
            "CAPACITY#",
            "OLDEST SCRUB", "STATE", "VERSION")
        for server in servers ?? [] {
            func size(_ bytes: UInt64) -> String {
                server.diskBytes > 0 ? Quantity.size(bytes) : ""
            }
            table.add(
                server.address, server.directory ?? "", server.dataCenter, server.rack,
                "\(server.volumes)",
                server.shards.flatMap { $0 > 0 ? "\($0)" : nil } ?? "",
                "\(server.maxVolumes)", size(server.freeBytes), size(server.diskBytes),
                Self.ago(server.scrubbedAt), Self.label(server.state), server.version ?? "unknown")
        }
        table.omitIfBlank("DISK")
        table.omitIfBlank("SHARDS#")
        return table
    }

    private var gatewayTable: TextTable {
        var table = TextTable("S3 GATEWAY", "TLS", "CERTIFICATE", "STATE", "VERSION")
        for gateway in gatewayServers ?? [] {
            table.add(
                gateway.address, gateway.tlsMode ?? "",
                gateway.certificateExpires.map(Quantity.expiry) ?? "",
                gateway.label, gateway.version ?? "unknown")
        }
        table.omitIfBlank("TLS")
        table.omitIfBlank("CERTIFICATE")
        return table
    }

    private func absentTable(_ title: String, isRunning: Bool) -> TextTable {
        var table = TextTable(title, "DIRECTORIES", "REPLICAS MISSED#", "LAST SEEN")
        for server in absentServers ?? [] where (server.isRunning == true) == isRunning {
            table.add(
                server.address, Set(server.directories).sorted().joined(separator: ", "),
                "\(server.replicas)", server.lastSeen.map { "at least \(Self.ago($0))" } ?? "")
        }
        return table
    }
}
