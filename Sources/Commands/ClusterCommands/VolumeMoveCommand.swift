import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

extension VolumeAdmin {
    /// `weed volume move`.
    struct Move: Previewable {
        static let command = Command(
            "move", "Move online volumes to another server or disk type.",
            details: """
                weed volume move -to=10.0.0.2:8080 3
                weed volume move -from=10.0.0.1:8080 3-7
                weed volume move -disk=hdd 3

                Without -to, the master chooses the target. Moves continue if this command is \
                interrupted. The shards of an erasure-coded volume stay where they are. To empty \
                a whole server, use `weed drain`.
                """, DryRun.option(Move.init))

        let admin: AdminFlags
        let source: PeerAddress?
        let target: PeerAddress?
        let diskType: String?
        let timeout: Int
        let selection: ClusterVolumes

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            source = flags.node(
                "from", "Source server (host:port). Required if a volume has several replicas.")
            target = flags.node("to", "Target server (host:port).")
            // A variable such as WEED_DISK is meant for servers and uploads.
            diskType = flags.commandLineOnly {
                $0.optional(
                    "disk", as: String.self, "Move all replicas to this disk type, such as hdd.")
            }
            timeout = MoveReports.timeout(flags)
            selection = ClusterVolumes(flags)
        }

        func check() throws {
            guard timeout >= 0 else {
                throw UsageError("-timeout or -patience must not be negative")
            }
            guard diskType == nil || (source == nil && target == nil) else {
                throw UsageError("-disk takes neither -from nor -to")
            }
            try selection.check()
        }

        private func request(for id: VolumeID) -> MoveRequest {
            MoveRequest(id, from: source?.http, to: target?.http)
        }

        func preview(_ preview: Preview) throws {
            let ids = try selection.ids(admin.masters)
            try AdminSession.running(admin.masters) { cluster in
                try await cluster.requireJobs()
                let known = Set(try await cluster.inventory(ids).all.map(\.id))
                for id in ids {
                    await preview.ask(volume: id) {
                        guard known.contains(id) else { throw CommandFailure.unknownVolume }
                        if let diskType {
                            return try await cluster.planned(.job(.migrate(diskType: diskType), id))
                            {
                                $0?.steps.isEmpty == true
                                    ? "is already on \(diskType)" : "would be moved to \(diskType)"
                            }
                        }
                        return try await cluster.planned(.move(request(for: id))) { plan in
                            // The moves of other volumes can change the leader's choice.
                            "would be moved from \(plan?.source ?? source?.http ?? "its server") to "
                                + (target?.http ?? "a server that the leader chooses")
                                + (plan.map { " (\(Quantity.size($0.bytes)))" } ?? "")
                        }
                    }
                }
            }
        }

        func run() throws {
            let ids = try selection.ids(admin.masters)
            let outcomes = Outcomes(admin.format)
            if let diskType { return try move(ids, to: diskType, outcomes) }
            let timeout = Duration.seconds(timeout)
            try ClusterClient.with(masters: admin.masters) { client async throws(CommandFailure) in
                var moves: [VolumeID: MoveReports.Move] = [:]
                for id in ids {
                    do throws(CommandFailure) {
                        moves[id] = try await client.ask(
                            MoveReports.One.self, "POST", "/vol/move", request(for: id).query
                        ).move
                    } catch {
                        outcomes.failed(id, error)
                    }
                }
                try await JobProgress.showing("move", of: Array(moves.keys), client) {
                    progress async throws(CommandFailure) in
                    try await monitor(moves, timeout, client, outcomes, progress)
                }
            }
            try outcomes.finish()
        }

        private func move(_ ids: [VolumeID], to diskType: String, _ outcomes: Outcomes) throws {
            try AdminSession.running(admin.masters) { cluster in
                try await cluster.requireJobs()
                await outcomes.record(jobs: "move", of: ids, cluster) { id in
                    let job = try await cluster.perform(
                        .migrate(diskType: diskType), id, orElse: "not moved")
                    return job?.remark ?? "moved to \(diskType)"
                }
            }
            try outcomes.finish()
        }

        /// Polls the moves until all have ended.
        ///
        /// Cancels the remaining moves once all of them have been waiting to start for `timeout`.
        private func monitor(
            _ begun: [VolumeID: MoveReports.Move], _ timeout: Duration, _ client: ClusterClient,
            _ outcomes: Outcomes, _ progress: JobProgress
        ) async throws(CommandFailure) {
            var moves = begun
            var open = Set(begun.keys)
            var movedAt = ContinuousClock.now
            while !open.isEmpty {
                for id in open.sorted() {
                    guard let move = moves[id] else { continue }
                    let next = try await poll(move, client)
                    moves[id] = next
                    guard next.state.isOver else { continue }
                    open.remove(id)
                    progress.advance()
                    outcomes.record(next)
                }
                let waits = open.compactMap { moves[$0]?.state == .waiting ? moves[$0] : nil }
                if waits.count < open.count { movedAt = .now }
                if !open.isEmpty, ContinuousClock.now - movedAt > timeout {
                    return await Move.giveUp(waits, client, outcomes)
                }
                if !open.isEmpty { try? await Task.sleep(for: MoveReports.pause) }
            }
        }

        /// Returns the current state of a move.
        ///
        /// A new leader does not know the move, so the move is resubmitted unless the catalog shows
        /// that it completed.
        private func poll(
            _ move: MoveReports.Move, _ client: ClusterClient
        ) async throws(CommandFailure) -> MoveReports.Move {
            let found = try await client.ask(
                MoveReports.Moves.self, "GET", "/vol/moves", [("id", "\(move.id)")],
                retriesUnreachable: true)
            let key = (move.id, move.volume, move.asked, move.reason)
            if let same = found.moves.first(where: {
                ($0.id, $0.volume, $0.asked, $0.reason) == key
            }) {
                return same
            }
            var move = move
            do throws(CommandFailure) {
                let members = try await client.requireVolume(move.volume).replicas
                    .filter { $0.role == .member }.map(\.node)
                guard move.source.isEmpty || members.contains(move.source) else {
                    move.state = .done
                    if !members.contains(move.target) { move.target = members.listed(8) }
                    return move
                }
                return try await client.ask(
                    MoveReports.One.self, "POST", "/vol/move",
                    request(for: move.volume).query, retriesUnreachable: true
                ).move
            } catch {
                move.state = .failed
                move.error = error.description
                return move
            }
        }

        /// Cancels waiting moves, so that they cannot start after the command has failed.
        private static func giveUp(
            _ moves: [MoveReports.Move], _ client: ClusterClient, _ outcomes: Outcomes
        ) async {
            for move in moves.sorted(by: { $0.volume < $1.volume }) {
                do throws(CommandFailure) {
                    _ = try await client.ask(
                        MoveReports.One.self, "POST", "/vol/move/stop", [("id", "\(move.id)")])
                    let why = move.error ?? "queued behind other moves"
                    outcomes.failed(move.volume, CommandFailure("not moved: \(why)"))
                } catch {
                    outcomes.failed(move.volume, error)
                }
            }
        }
    }
}

extension Outcomes {
    /// Records the result of a move that has ended.
    fileprivate func record(_ move: MoveReports.Move) {
        guard move.state == .done else {
            return failed(
                move.volume,
                CommandFailure(
                    "not moved from \(move.source): \(move.error ?? move.state.rawValue)"))
        }
        done(move.volume, "moved from \(move.source) to \(move.target)")
    }
}
