import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl
import WireMessages

/// A volume server, or one of its directories: `host:port` or `host:port:/directory`.
struct DrainPlace: Sendable, Equatable {
    let node: String
    let directory: String

    /// Parses an argument, or returns `nil` if it has no valid server address.
    init?(_ text: String) {
        if let address = PeerAddress(argument: text[...]) {
            node = address.http
            directory = ""
            return
        }
        for colon in text.indices where text[colon] == ":" {
            let rest = text[text.index(after: colon)...]
            guard let address = PeerAddress(argument: text[..<colon]), !rest.isEmpty else {
                continue
            }
            node = address.http
            directory = String(rest)
            return
        }
        return nil
    }

    /// Whether `path` names the same directory, with or without a trailing slash.
    func isDirectory(_ path: String) -> Bool {
        path == directory
            || (!path.isEmpty && !directory.isEmpty
                && (path == directory + "/" || path + "/" == directory))
    }

    /// Whether the drain covers this directory of this server.
    func contains(_ server: String, _ path: String?) -> Bool {
        server == node && (directory.isEmpty || isDirectory(path ?? ""))
    }

    /// Throws if a directory is named that the server does not have.
    func checkDirectory(on server: PeerAddress, _ cluster: AdminSession) async throws {
        guard !directory.isEmpty else { return }
        let status = try await cluster.ask(
            server, VolumeServerPb_VolumeServer.volumeServerStatus, .with { _ in })
        let paths = status.diskStatuses.map(\.dir)
        guard paths.contains(where: isDirectory) else {
            throw CommandFailure(
                "\(node) has no directory \"\(directory)\"; it has \(paths.joined(separator: ", "))"
            )
        }
    }

    /// The query parameters that identify the drain to the master.
    var parameters: [(String, String)] {
        [("node", node)] + (directory.isEmpty ? [] : [("directory", directory)])
    }
}

/// `weed drain`: moves all volumes off a server or a disk.
struct DrainCommand: Previewable {
    static let command = Command(
        "drain", "Move all volumes off a volume server or disk, so that it can be removed.",
        details: """
            weed drain 10.0.0.1:8080
            weed drain 10.0.0.1:8080:/disk2
            weed drain -stop 10.0.0.1:8080

            Volumes stay online while they move. On completion the command prints "safe to remove" \
            and exits with 0. The drain continues if the command is interrupted or the leader \
            changes; rerun the command to watch progress. Without an argument it lists all drains. \
            Exits with 1 and the reason if some volumes cannot be moved.
            """, DryRun.option(DrainCommand.init))

    let admin: AdminFlags
    let isStop: Bool
    let timeout: Int
    private let text: String?

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags)
        isStop = flags.isOn("stop", "Cancel the drain. Volumes already moved are not moved back.")
        timeout = MoveReports.timeout(flags)
        text = flags.optionalArgument(
            "server", "host:port of a volume server, or host:port:/directory.")
    }

    func check() throws {
        if let text, DrainPlace(text) == nil {
            throw UsageError("\"\(text)\" is neither host:port nor host:port:/directory")
        }
        guard text != nil || !isStop else {
            throw UsageError("-stop requires a server")
        }
        guard timeout >= 0 else { throw UsageError("-timeout or -patience must not be negative") }
    }

    var changesData: Bool { text != nil }

    func preview(_ preview: Preview) throws {
        guard let place = text.flatMap({ DrainPlace($0) }) else { return }
        try AdminSession.running(admin.masters) { cluster in
            let drain = try await cluster.client.ask(MoveReports.Drains.self, "GET", "/vol/drains")
                .drains
                .first { $0.node == place.node && place.isDirectory($0.directory) }
            guard !isStop else {
                guard let drain else {
                    throw CommandFailure("there is no such drain; see `weed drain`")
                }
                return preview.add(drain.name) {
                    "the drain would be cancelled (\(drain.progress))"
                }
            }
            try await cluster.requireJobs()
            if drain == nil {
                try await place.checkDirectory(on: cluster.connectedServer(place.node), cluster)
            }
            let inventory = try await cluster.inventory()
            if place.directory.isEmpty {
                Omissions.note(inventory.unserved.filter { $0.place == place.node }.omission)
            }
            for volume in inventory.unconverted where volume.shardHolders.contains(place.node) {
                preview.add(volume: volume.id) {
                    let obstacle =
                        "SeaweedFS's shards cannot be moved; run `weed volume encode \(volume.id)` first"
                    if place.directory.isEmpty { throw CommandFailure(obstacle) }
                    return "\(obstacle) if any are in this directory"
                }
            }
            var count = 0
            for volume in try await cluster.client.catalog([("node", place.node)])
            where !volume.isDeleted {
                let replicas = volume.replicas.filter { place.contains($0.node, $0.directory) }
                let shards = volume.shards.filter { place.contains($0.node, $0.directory) }
                if !replicas.isEmpty || !shards.isEmpty { count += 1 }
                let path =
                    place.directory.isEmpty
                    ? nil : replicas.first?.directory ?? shards.first?.directory
                let request = PlanRequest.drain(volume.volume, node: place.node, directory: path)
                if !shards.isEmpty {
                    await preview.ask(volume: volume.volume) {
                        let size = Quantity.size(shards.reduce(0) { $0 + $1.size })
                        let line =
                            "\(Quantity.count(shards.count, "shard")) would be moved off \(place.node) (\(size))"
                        // The plan for a member covers the shards too.
                        guard !replicas.contains(where: { $0.role == .member }) else {
                            return line + ", if other servers or disks can take more"
                        }
                        return try await cluster.planned(request) { _ in line }
                    }
                }
                for replica in replicas {
                    await preview.ask(volume: volume.volume) {
                        let name = replica.node + (path.map { ":\($0)" } ?? "")
                        let line = "would be moved off \(name) (\(Quantity.size(replica.diskSize)))"
                        guard replica.role == .member else { return line }
                        return try await cluster.planned(request) { _ in line }
                    }
                }
            }
            preview.add(text ?? "") {
                "would be drained of \(Quantity.count(count, "volume")), and get no new ones"
            }
        }
    }

    func run() throws {
        let admin = admin
        let isStop = isStop
        let timeout = Duration.seconds(timeout)
        guard let place = text.flatMap({ DrainPlace($0) }) else {
            let found = try ClusterClient.with(masters: admin.masters) {
                client async throws(CommandFailure) in
                try await client.ask(MoveReports.Drains.self, "GET", "/vol/drains").drains
            }
            return DrainCommand.list(found, admin.format)
        }
        let drain = try ClusterClient.with(masters: admin.masters) {
            client async throws(CommandFailure) in
            if isStop {
                return try await client.ask(
                    MoveReports.OneDrain.self, "POST", "/vol/drain/stop", place.parameters
                ).drain
            }
            return try await DrainCommand.drain(place, timeout, client)
        }
        if admin.format == .json {
            DrainCommand.list([drain], .json)
        } else if isStop {
            Terminal.out("\(drain.name): drain cancelled")
        } else if drain.safeToRemove {
            Terminal.out("\(drain.name) is empty: safe to remove")
            if let remark = drain.remark { Terminal.out("Note: \(remark).") }
        }
        guard isStop || drain.safeToRemove else { throw DrainCommand.failure(drain) }
    }

    /// Starts the drain, and polls until it is complete or has been blocked for `timeout`.
    private static func drain(
        _ place: DrainPlace, _ timeout: Duration, _ client: ClusterClient
    ) async throws(CommandFailure) -> MoveReports.Drain {
        let bar = ProgressBar("drain")
        defer { bar.finish() }
        var drain = try await client.ask(
            MoveReports.OneDrain.self, "POST", "/vol/drain", place.parameters
        ).drain
        // Only a completed move resets the blocked time. Retries of a failing move do not.
        var blocked = Duration.zero
        var remarks = Set<String>()
        func printRemarks() {
            for remark in drain.remarks ?? [] where remarks.insert(remark).inserted {
                Terminal.error("weed: \(Terminal.line(remark))")
            }
        }
        defer { printRemarks() }
        while !drain.safeToRemove {
            printRemarks()
            guard drain.state == .running || blocked < timeout else { break }
            let start = ContinuousClock.now
            if Terminal.showsStatus {
                await show(drain, in: bar, client)
            } else if let error = drain.obstacle, blocked >= .seconds(5),
                remarks.insert(error).inserted
            {
                Terminal.error("weed: waiting: \(Terminal.line(error))")
            }
            let found = try await client.ask(
                MoveReports.Drains.self, "GET", "/vol/drains", place.parameters,
                retriesUnreachable: true
            ).drains
            guard let next = found.first(where: { place.isDirectory($0.directory) }) else {
                throw CommandFailure(
                    "the drain of \(drain.name) was cancelled, or it is disconnected and has nothing "
                        + "that is needed; see `weed status`")
            }
            if next.state != .running { blocked += ContinuousClock.now - start }
            if next.volumesLeft < drain.volumesLeft { blocked = .zero }
            drain = next
        }
        return drain
    }

    /// Updates the progress bar.
    ///
    /// `drain` counts only finished moves, so this also asks the master how far the running moves
    /// are.
    private static func show(
        _ drain: MoveReports.Drain, in bar: ProgressBar, _ client: ClusterClient
    ) async {
        let response = try? await client.askMaster("listing moves", "/vol/moves").0
        let copied = (response?.decoded(MoveReports.Moves.self)?.moves ?? [])
            .filter { $0.source == drain.node && !$0.state.isOver }.reduce(0) { $0 + $1.copied }
        let left = min(drain.bytes, drain.bytesLeft - min(drain.bytesLeft, copied))
        bar.update(done: drain.bytes - left, total: drain.bytes)
        bar.note(
            drain.obstacle.map { "waiting: \($0)" }
                ?? "\(Quantity.count(drain.volumesLeft, "volume")) to move")
    }

    private static func failure(_ drain: MoveReports.Drain) -> CommandFailure {
        let reasons = (drain.stuck ?? []).map { "\n  volume \($0.volume): \($0.error)" }.joined()
        return CommandFailure(
            "\(drain.name) is not safe to remove: \(drain.error ?? drain.progress)\(reasons)\nThe "
                + "drain resumes automatically once the cause is fixed; rerun this command to "
                + "watch progress")
    }

    private static func list(_ drains: [MoveReports.Drain], _ format: OutputFormat) {
        guard format == .json else {
            var table = TextTable("SERVER", "STATE", "PROGRESS")
            for drain in drains { table.add(drain.name, "\(drain.state)", drain.progress) }
            return Terminal.out(table.isEmpty ? "no drains" : table.text)
        }
        var json = JSONWriter(pretty: true)
        json.array {
            for drain in drains { drain.write(to: &$0) }
        }
        Terminal.out(json.text)
    }
}

extension MoveReports.Drain {
    /// The first reason why the drain makes no progress.
    fileprivate var obstacle: String? {
        error ?? (state == .running ? nil : stuck?.first.map { "volume \($0.volume): \($0.error)" })
    }

    fileprivate func write(to json: inout JSONWriter) {
        json.object {
            $0.field("node", node)
            if !directory.isEmpty { $0.field("directory", directory) }
            $0.field("state", "\(state)")
            $0.field("safeToRemove", safeToRemove)
            if let remark { $0.field("remark", remark) }
            $0.field("volumes", volumes)
            $0.field("volumesLeft", volumesLeft)
            $0.field("bytes", bytes)
            $0.field("bytesLeft", bytesLeft)
            if let secondsLeft { $0.field("secondsLeft", secondsLeft) }
            if let error { $0.field("error", error) }
            $0.array("stuck") {
                for one in stuck ?? [] {
                    $0.object {
                        $0.field("volume", one.volume)
                        $0.field("error", one.error)
                    }
                }
            }
        }
    }
}
