import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

extension VolumeAdmin {
    /// `weed volume degrade`.
    struct Degrade: Previewable {
        static let command = Command(
            "degrade", "Let the last working disk of `weed server -eachDisk` take writes alone.",
            details: """
                weed volume degrade

                Until a second disk works, all data has one copy, and the cluster is not healthy. \
                The volumes keep their replication setting, so the leader then copies them by itself. \
                Changes that only the other disks have are given up.
                """, DryRun.option(Degrade.init))

        let admin: AdminFlags

        init(_ flags: FlagReader) { admin = AdminFlags(flags, isDestructive: true) }

        func preview(_ preview: Preview) throws {
            try AdminSession.reading(admin.masters) { cluster in
                for id in try await Degrade.stopped(cluster) {
                    preview.add(volume: id) { "would take writes with one replica" }
                }
            }
        }

        func run() throws {
            let outcomes = Outcomes(admin.format)
            try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                await outcomes.record(
                    jobs: "degrade", of: try await Degrade.stopped(cluster), cluster
                ) {
                    id async throws(CommandFailure) in
                    try await Degrade.degrade(id, cluster)
                }
            }
            if outcomes.isEmpty, admin.format == .text {
                Terminal.out("no volume waits for a second replica")
            }
            try outcomes.finish()
        }

        /// Returns the volumes that refuse writes for lack of a second replica.
        private static func stopped(_ cluster: AdminSession) async throws(CommandFailure)
            -> [VolumeID]
        {
            try await cluster.requireJobs()
            let report = try await cluster.client.ask(ClusterReport.self, "GET", "/cluster/report")
            guard report.hasOneDiskLeft == true else {
                throw CommandFailure(
                    "not changed: this is only for a server with -eachDisk of whose disks just one "
                        + "works; `weed status` says what this cluster needs")
            }
            try await cluster.checkUnlocked()
            return try await cluster.client.catalog([]).filter {
                !$0.members.isEmpty && $0.mode != .single && $0.ratio == nil
            }.map(\.volume)
        }

        private static func degrade(_ id: VolumeID, _ cluster: AdminSession)
            async throws(CommandFailure) -> String
        {
            let volume = try await cluster.client.requireVolume(id)
            if volume.lacksMembers { try await cluster.accept(id) }
            do throws(JobFailure) {
                try await cluster.perform(.degrade, id)
            } catch {
                throw CommandFailure("not changed: \(error.text)")
            }
            return "takes writes with one replica, until a second disk works"
        }
    }
}
