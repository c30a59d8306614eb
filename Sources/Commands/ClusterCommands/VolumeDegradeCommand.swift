import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

extension VolumeAdmin {
    /// `weed volume degrade`.
    struct Degrade: VolumeChange {
        static let command = Command(
            "degrade", "Let the last working disk of `weed server -eachDisk` take writes alone.",
            details: """
                weed volume degrade

                Until a second disk works, all data has one copy, and the cluster is not healthy. \
                The volumes keep their replication setting, so the leader then copies them by itself. \
                Changes that only the other disks have are given up.
                """, DryRun.option(Degrade.init))

        let admin: AdminFlags
        let idleText: String? = "no volume waits for a second replica"

        init(_ flags: FlagReader) { admin = AdminFlags(flags, isDestructive: true) }

        /// Returns the volumes that refuse writes for lack of a second replica.
        func plan(_ cluster: AdminSession) async throws -> [VolumeID] {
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

        func describe(_ id: VolumeID, _ cluster: AdminSession) -> String? {
            "would take writes with one replica"
        }

        func perform(_ ids: [VolumeID], _ cluster: AdminSession, _ outcomes: Outcomes) async {
            await outcomes.record(jobs: "degrade", of: ids, cluster) { id in
                let volume = try await cluster.client.requireVolume(id)
                if volume.lacksMembers { try await cluster.accept(id) }
                try await cluster.perform(.degrade, id, orElse: "not changed")
                return "takes writes with one replica, until a second disk works"
            }
        }
    }
}
