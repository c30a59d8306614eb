import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import WireMessages

extension VolumeAdmin {
    /// `weed volume replication`.
    struct Replication: VolumeChange {
        typealias Replica = ProbedReplicas.Replica

        static let command = Command(
            "replication", "Change the replication setting of existing volumes.",
            details: """
                weed volume replication 001 3 5-7
                weed volume replication 010 -collection=pics
                weed volume replication 001 -all

                The three digits count additional replicas in other data centers, in other racks, \
                and on other servers of the same rack. Surplus replicas are deleted. The command \
                waits while the masters add and move replicas, and exits with 1 if no server can \
                take one; until then the volume gets no new files. New volumes use the setting \
                given at upload.

                Without -yes, nothing changes while a replica is absent. Before one is deleted, all \
                are verified: those that remain must be intact and have the same version of every \
                file.
                """, DryRun.option(Replication.init))

        /// The maximum number of candidate sets of replicas to consider.
        private static let choiceLimit = 1000

        let admin: AdminFlags
        let collection: String?
        let isAll: Bool
        let isConfirmed: Bool
        let replication: String
        private(set) var numbers: VolumeArguments
        let needsLock = true

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags, isDestructive: true)
            collection = flags.optional(
                "collection", VolumeArguments.collectionHelp)
            isAll = flags.commandLineOnly {
                $0.isOn("all", "All volumes that are not erasure-coded.")
            }
            isConfirmed = flags.isOn(
                "yes", "Proceed even if a replica is absent or files may be lost.")
            numbers = flags.commandLineOnly { VolumeArguments(flag: $0) }
            replication = flags.argument(
                "replication", "Replication setting: three digits, such as 001.")
            numbers.readArguments(flags)
        }

        func check() throws {
            guard ReplicaPlacement(threeDigits: replication) != nil else {
                throw UsageError(
                    "\"\(replication)\" is not a replication setting: use three digits, such as 001"
                )
            }
            guard try (numbers.ids().isEmpty && collection == nil) == isAll else {
                throw UsageError("specify either volumes or -collection, or else -all")
            }
            guard !isAll || !isConfirmed else {
                throw UsageError("name the volumes or their collection: -yes can lose data")
            }
        }

        func plan(_ cluster: AdminSession) async throws -> [ListedVolume] {
            // Nothing can be changed through a leader with `-disableHttp`, for which this throws.
            _ = try await cluster.hasJobs()
            guard try numbers.ids().isEmpty else {
                let selection = ClusterVolumes(collection: collection, numbers: numbers)
                let ids = try await selection.ids(in: cluster)
                return try await cluster.volumes(named: ids, includingLost: true)
            }
            let inventory = try await cluster.inventory(
                includingNamesOf: collection, isExhaustive: true)
            Omissions.note(inventory.gap)
            Omissions.note(unconverted: inventory.unconverted)
            let volumes = inventory.all
            guard !volumes.isEmpty else {
                throw CommandFailure(
                    "\(collection.map { "collection \($0)" } ?? "the cluster") has no volumes")
            }
            // The leader chose an encoded volume's setting to match its shards.
            func hasShards(_ volume: ListedVolume) -> Bool {
                volume.encoded != nil || volume.unconverted != nil
            }
            let skipped: [VolumeID] = volumes.filter(hasShards).map(\.id)
            if !skipped.isEmpty {
                Terminal.error("weed: skipping erasure-coded volumes: \(skipped.ranges)")
            }
            return volumes.filter { !hasShards($0) }
        }

        func describe(_ volume: ListedVolume, _ cluster: AdminSession) async throws -> String? {
            let wanted = try ReplicaPlacement(parsing: replication)
            let old = (volume.entry?.info ?? volume.info).replication
            let added = wanted.copies - volume.replicas.count
            guard old != wanted || added != 0 else { return nil }
            let count = Quantity.count(abs(added), "replica")
            var line = "replication would change from \(old) to \(wanted)"
            if added != 0 { line += ", with \(count) to \(added > 0 ? "create" : "delete")" }
            if volume.holdsNames { line += ", unless its bucket's names need more replicas" }
            let row = volume.entry ?? volume.encoded
            let givesUp = try row.map {
                try Replication.givesUpMembers(of: $0, for: wanted, isConfirmed)
            }
            let request: OperatorRequest =
                givesUp == true ? .accept(node: nil) : .replication(wanted)
            let planned = try await cluster.planned(.job(request, volume.id)) { _ in line }
            if old != wanted || row?.missing.isEmpty != false {
                try await cluster.planned(.placement(volume.id, wanted))
            }
            return planned
        }

        func perform(_ volumes: [ListedVolume], _ cluster: AdminSession, _ outcomes: Outcomes)
            async throws
        {
            let wanted = try ReplicaPlacement(parsing: replication)
            guard try await cluster.hasJobs() else {
                return try await cluster.exclusively("weed volume replication") {
                    for volume in volumes {
                        await outcomes.record(volume.id) {
                            try await Replication.set(
                                wanted, of: volume.id, isConfirmed: isConfirmed, cluster)
                        }
                    }
                }
            }
            try await cluster.checkUnlocked()
            // Names come last, because the leader keeps them as strong as their data.
            for group in [volumes.filter { !$0.holdsNames }, volumes.filter(\.holdsNames)]
            where !group.isEmpty {
                await outcomes.record(jobs: "replication", of: group.map(\.id), cluster) {
                    try await Replication.submit(wanted, of: $0, isConfirmed: isConfirmed, cluster)
                }
            }
        }

        private static func set(
            _ replication: ReplicaPlacement, of id: VolumeID, isConfirmed: Bool,
            _ cluster: AdminSession
        ) async throws(CommandFailure) -> String {
            let set = try await ProbedReplicas(of: id, cluster)
            let isRepeated =
                set.errors.isEmpty
                && set.current.allSatisfy { $0.listed.info.replication == replication }
            if let absence = set.absence {
                guard !set.current.isEmpty else { throw CommandFailure("not changed: \(absence)") }
                guard isConfirmed || isRepeated else {
                    throw CommandFailure(
                        "not changed: \(absence); wait for the others, or pass -yes to proceed "
                            + "without them"
                    )
                }
            }
            var kept = set.current
            if kept.count > replication.copies {
                kept = try await choose(from: set, for: replication, isConfirmed, cluster)
            }
            // Delete surplus replicas first, or they would miss writes once the setting is lowered.
            let deleted = set.current.filter { replica in !kept.contains { $0.node == replica.node }
            }
            for replica in deleted { try await cluster.delete(replica.listed) }
            for replica in kept {
                let response = try await cluster.ask(
                    replica.node, VolumeServerPb_VolumeServer.volumeConfigure,
                    .with {
                        $0.volumeID = id
                        $0.replication = "\(replication)"
                    })
                guard response.error.isEmpty else {
                    throw CommandFailure("\(replica.node.http): \(response.error)")
                }
            }
            var text = "replication \(replication)"
            if !deleted.isEmpty { text += ", deleted on \(names(deleted))" }
            let missing = replication.copies - kept.count
            if missing > 0 { text += ", \(Quantity.count(missing, "replica")) to be created" }
            let stale = set.replicas.filter(\.isStale)
            if !stale.isEmpty { text += ", stale and left alone on \(names(stale))" }
            return text
        }

        private static func names(_ replicas: [Replica]) -> String {
            replicas.map(\.node.http).joined(separator: ", ")
        }

        /// Chooses the replicas to keep, which must be intact and hold every file of the others.
        ///
        /// If no set qualifies, returns the best-ranked set if `isConfirmed`, and throws otherwise.
        static func choose(
            from set: ProbedReplicas, for replication: ReplicaPlacement, _ isConfirmed: Bool,
            _ cluster: AdminSession
        ) async throws(CommandFailure) -> [Replica] {
            guard !choices(set.current[...], for: replication).isEmpty else {
                throw CommandFailure(
                    "not changed: no \(replication.copies) of its replicas are placed as \(replication) "
                        + "requires; first choose a replication that they satisfy")
            }
            var audit = await set.audit(set.current, cluster)
            // Prefer a replica that already has the new setting. An earlier run of this command may
            // have reconfigured it while another replica was offline, and the offline replica lacks
            // the writes made since.
            func rank(_ replica: Replica) -> (Int, Int, UInt64, UInt64) {
                (
                    audit.isIntact(replica.node) ? 1 : 0,
                    replica.listed.info.replication == replication ? 1 : 0,
                    replica.status.datFileTimestampSeconds, replica.status.datFileSize
                )
            }
            let ranked = set.current.sorted { rank($0) > rank($1) }
            var best: (kept: [Replica], objections: [String])?
            for kept in choices(ranked[...], for: replication) {
                let deleted = ranked.filter { replica in !kept.contains { $0.node == replica.node }
                }
                let objections = await audit.objections(
                    toKeeping: kept.map(\.node), deleting: deleted.map(\.node))
                if objections.isEmpty {
                    try await set.checkUnchanged(cluster)
                    return kept
                }
                best = best ?? (kept, objections)
            }
            guard let best, isConfirmed else {
                throw CommandFailure(
                    "not changed: \(best?.objections.first ?? ""); pass -yes to keep only "
                        + "\(names(best?.kept ?? [])) anyway")
            }
            try await set.checkUnchanged(cluster)
            return best.kept
        }

        /// Returns the sets of replicas whose number and placement satisfy `replication`.
        ///
        /// Each set consists of `chosen` and some replicas from `rest`.
        private static func choices(
            _ rest: ArraySlice<Replica>, for replication: ReplicaPlacement, chosen: [Replica] = []
        ) -> [[Replica]] {
            guard chosen.count < replication.copies else { return [chosen] }
            var found: [[Replica]] = []
            for index in rest.indices where found.count < choiceLimit {
                let more = chosen + [rest[index]]
                guard replication.allows(more.map { ($0.listed.dataCenter, $0.listed.rack) }) else {
                    continue
                }
                found += choices(rest[(index + 1)...], for: replication, chosen: more)
            }
            return found
        }
    }
}

extension ListedVolume {
    fileprivate var holdsNames: Bool { CollectionKind((entry?.info ?? info).collection).holdsNames }
}
