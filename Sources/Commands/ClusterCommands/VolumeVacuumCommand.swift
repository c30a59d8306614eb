import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl
import WireMessages

extension VolumeAdmin {
    /// `weed volume vacuum`.
    struct Vacuum: VolumeChange {
        static let command = Command(
            "vacuum", "Reclaim the space of deleted files while volumes stay online.",
            details: """
                weed volume vacuum
                weed volume vacuum -garbageThreshold=0 3

                Masters vacuum automatically. Use this command to reclaim space immediately.
                """, DryRun.option(Vacuum.init))

        /// How long to wait for a SeaweedFS master to learn the new sizes from heartbeats.
        private static let heartbeatTimeout = Duration.seconds(12)

        let admin: AdminFlags
        let garbage: Double
        let collection: String
        let numbers: VolumeArguments

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            flags.accept("garbageThreshold", for: "garbage")
            garbage = flags.value(
                "garbage", default: 0.3, "Garbage ratio, 0 to 1, above which a volume is vacuumed.")
            collection = flags.value("collection", default: "", "Only this collection.")
            numbers = VolumeArguments(flags, isRequired: false)
        }

        func check() throws {
            guard (0...1).contains(garbage) else {
                throw UsageError("-garbage must be from 0 to 1")
            }
            _ = try numbers.ids()
        }

        /// Returns the selected volumes that have a replica, and notes the others as omitted.
        func plan(_ cluster: AdminSession) async throws -> [ListedVolume] {
            try await cluster.checkUnlocked()
            let ids = try numbers.ids()
            guard ids.isEmpty else {
                let named = try await cluster.volumes(named: ids)
                for volume in named { _ = try volume.replicas(on: nil) }
                let names = CollectionKind(collection).companion
                return named.filter {
                    collection.isEmpty || collection.isExactly($0.info.collection)
                        || names == $0.info.collection
                }
            }
            let found = try await cluster.inventory(
                includingNamesOf: collection.isEmpty ? nil : collection)
            Omissions.noteUnavailable(in: found)
            Omissions.note(unconverted: found.unconverted)
            return found.volumes.filter { !$0.replicas.isEmpty }
        }

        func describe(_ volume: ListedVolume, _ cluster: AdminSession) async throws -> String? {
            // The leader's figures can lack the latest deletes, so the servers are asked.
            var ratio = 0.0
            for replica in volume.replicas {
                let found = try await cluster.ask(
                    replica.node, VolumeServerPb_VolumeServer.vacuumVolumeCheck,
                    .with { $0.volumeID = volume.id })
                ratio = max(ratio, min(1, found.garbageRatio))
            }
            guard ratio > garbage else { return nil }
            guard !volume.isUnderReplicated else { throw CommandFailure("it is under-replicated") }
            guard volume.replicas.allSatisfy({ !$0.info.isReadOnly || $0.info.readOnlyCanDelete })
            else { throw CommandFailure("it is read-only") }
            return "would be vacuumed (\(Int(ratio * 100)) % garbage)"
        }

        var idleText: String? { "no volume has more than \(Int(garbage * 100)) % garbage" }

        func perform(_ before: [ListedVolume], _ cluster: AdminSession, _ outcomes: Outcomes)
            async throws
        {
            let hasJobs = try await cluster.catalogAccess() == .available
            let earlier = hasJobs ? try await cluster.failedVacuums() : []
            var after = try await vacuum(numbers.ids(), of: before, hasJobs: hasJobs, cluster)
            func failures() async throws -> [ListedJob] {
                let later = hasJobs ? try await cluster.failedVacuums() : []
                return later.filter { !earlier.contains(where: $0.isSame) }
            }
            var failed = try await failures()
            // Clients may have deleted files after their volume's turn. Only garbage that was seen
            // before a request shows that the request has failed.
            let revisions = Dictionary(before.map { ($0.id, $0.info.compactRevision) }) {
                first, _ in first
            }
            let late = after.filter { volume in
                volume.info.garbageRatio > garbage && !volume.isTiered && !volume.replicas.isEmpty
                    && volume.info.compactRevision == (revisions[volume.id] ?? 0)
                    && !failed.contains { $0.volume == volume.id }
            }
            if !late.isEmpty {
                let again = Set(late.map(\.id))
                let latest = try await vacuum(again.sorted(), of: late, hasJobs: hasJobs, cluster)
                after = (after.filter { !again.contains($0.id) } + latest).sorted { $0.id < $1.id }
                failed = try await failures()
            }
            Vacuum.report(before, after, failed, garbage, outcomes)
        }

        /// Vacuums the volumes with these ids, or all if there is none, and lists them afterwards.
        private func vacuum(
            _ ids: [VolumeID], of volumes: [ListedVolume], hasJobs: Bool, _ cluster: AdminSession
        ) async throws(CommandFailure) -> [ListedVolume] {
            try await JobProgress.showing(
                "vacuum", of: hasJobs ? volumes.map(\.id) : [], countsVolumes: false, cluster.client
            ) { _ async throws(CommandFailure) in
                for id in ids.isEmpty ? [0] : ids {
                    _ = try await cluster.ask(
                        MasterPb_Seaweed.vacuumVolume,
                        .with {
                            $0.garbageThreshold = Float(garbage)
                            $0.volumeID = id
                            $0.collection = collection
                        }, within: nil)
                }
            }
            let wanted = collection.isEmpty ? nil : collection
            var after = try await cluster.inventory(includingNamesOf: wanted, ids).volumes
            let deadline = ContinuousClock.now + (hasJobs ? .zero : Vacuum.heartbeatTimeout)
            while after.contains(where: { $0.info.garbageRatio > garbage }), .now < deadline {
                try? await Task.sleep(for: .milliseconds(500))
                after = try await cluster.volumes(collection: wanted, ids)
            }
            return after
        }

        private static func report(
            _ before: [ListedVolume], _ after: [ListedVolume], _ failed: [ListedJob],
            _ garbage: Double, _ outcomes: Outcomes
        ) {
            // The sizes in both listings may lag behind the latest writes and deletes, so a higher
            // compaction revision counts as success even if the volume has not shrunk.
            let infos = Dictionary(before.map { ($0.id, $0.info) }) { first, _ in first }
            for volume in after where !volume.replicas.isEmpty {
                let size = volume.info.size
                if let old = infos[volume.id]?.size, size < old {
                    outcomes.done(
                        volume.id,
                        "\(Quantity.size(old - size)) reclaimed, size now \(Quantity.size(size))")
                } else if let error = failed.last(where: { $0.volume == volume.id }).map({
                    $0.error ?? "the job was stopped"
                }) {
                    outcomes.failed(volume.id, CommandFailure("garbage not reclaimed: \(error)"))
                } else if (infos[volume.id]?.compactRevision ?? 0) < volume.info.compactRevision {
                    outcomes.done(volume.id, "vacuumed, size now \(Quantity.size(size))")
                } else if volume.isTiered, volume.files > 0, volume.info.garbageRatio > garbage {
                    outcomes.done(
                        volume.id,
                        "skipped, because it is tiered: to drop its garbage, decode it, tier it again and prune"
                    )
                } else if volume.info.garbageRatio > garbage {
                    // Being full or encoded keeps new files out, but does not prevent a vacuum.
                    let reason =
                        volume.isReadOnly
                        ? volume.reason : volume.isUnderReplicated ? "it is under-replicated" : nil
                    outcomes.failed(
                        volume.id,
                        CommandFailure(
                            "\(Quantity.size(volume.info.deletedByteCount)) of garbage not reclaimed: "
                                + (reason ?? "see `weed status` and the master's log")))
                }
            }
        }
    }
}

extension AdminSession {
    /// The vacuum jobs that were tried and failed, or were stopped.
    ///
    /// A job that was refused before its start does not count, because its volume may have no
    /// garbage. An encoded volume's job can also be refused after it has found garbage.
    fileprivate func failedVacuums() async throws(CommandFailure) -> [ListedJob] {
        try await jobs([]).filter { job in
            let wasRefusedBeforeStart = job.isRefused && job.begun == nil
            let hasFailed = job.state == .failed && !wasRefusedBeforeStart
            return job.kind == .vacuum && (job.state == .stopped || hasFailed)
        }
    }
}
