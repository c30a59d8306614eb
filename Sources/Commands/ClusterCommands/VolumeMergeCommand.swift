import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import PeerCalls
import RPC
import ReplicaControl
import Sockets

extension VolumeAdmin {
    /// `weed volume merge`.
    struct Merge: Previewable {
        static let command = Command(
            "merge", "Show how the replicas of volumes differ, and make them equal.",
            details: """
                weed volume merge 3
                weed volume merge -all -yes
                weed volume merge -node=10.0.0.1:8080 -yes 3

                Without -yes, lists the files that differ, and exits with 1 if there are any. With \
                -yes, the later version or delete of each file wins, and a file that only some \
                replicas have is kept, even if it was deleted and vacuumed away on the others. \
                Replaced versions are saved beside the volume.
                """, DryRun.option(Merge.init))

        let admin: AdminFlags
        let isAll: Bool
        let node: PeerAddress?
        let isConfirmed: Bool
        let isForced: Bool
        let selection: ClusterVolumes

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags, isDestructive: true)
            isAll = flags.isOn("all", "All volumes whose replicas are known to differ.")
            node = flags.node("node", "Include the unlisted replica on this server (host:port).")
            isConfirmed = flags.isOn("yes", "Merge the replicas.")
            isForced = flags.isOn("force", "If different files have the same key, keep only one.")
            selection = ClusterVolumes(flags, isRequired: false)
        }

        func check() throws {
            if isForced { try selection.checkNamedByID() }
            guard try selection.isEmpty() == isAll else {
                throw UsageError("specify volumes or -all")
            }
        }

        func preview(_ preview: Preview) throws {
            let ids = try selection.ids(admin.masters)
            let volumes = try AdminSession.with(admin.masters) {
                cluster async throws(CommandFailure) in
                try await Merge.find(ids, node, cluster) { id, error in
                    preview.add(volume: id) { throw error }
                }
            }
            let channels = PeerChannels(loops: Loops.shared)
            for volume in volumes {
                preview.add(volume: volume.volume) {
                    try differs(volume, channels)
                        ? "its replicas differ, and would be merged" : "no file would change"
                }
            }
        }

        func run() throws {
            let ids = try selection.ids(admin.masters)
            let node = node
            let outcomes = Outcomes(admin.format)
            let volumes = try AdminSession.with(admin.masters) {
                cluster async throws(CommandFailure) in
                try await Merge.find(ids, node, cluster) { outcomes.failed($0, $1) }
            }
            let channels = PeerChannels(loops: Loops.shared)
            var merged: [VolumeID] = []
            for volume in volumes {
                do throws(CommandFailure) {
                    if try differs(volume, channels), !isConfirmed {
                        throw CommandFailure("its replicas differ: pass -yes to merge them")
                    }
                    isConfirmed
                        ? merged.append(volume.volume)
                        : outcomes.done(volume.volume, "no differences")
                } catch {
                    outcomes.failed(volume.volume, error)
                }
            }
            try AdminSession.with(admin.masters) { [merged] cluster async throws(CommandFailure) in
                await channels.close()
                await outcomes.record(jobs: "merge", of: merged, cluster) { id in
                    try await cluster.perform(
                        .merge(including: node?.http), id, orElse: "not merged")
                    return "merged"
                }
            }
            if outcomes.isEmpty, admin.format == .text {
                Terminal.out("no replicas are known to differ")
            }
            try outcomes.finish()
        }

        private static func find(
            _ ids: [VolumeID], _ node: PeerAddress?, _ cluster: AdminSession,
            fail: (VolumeID, CommandFailure) -> Void
        ) async throws(CommandFailure) -> [CatalogVolume] {
            try await cluster.requireJobs()
            if ids.isEmpty {
                guard let node else {
                    return try await cluster.client.catalog(with: [.diverged])
                }
                return try await cluster.client.catalog(with: [.diverged, .uniqueFiles], on: node)
                    .filter {
                        $0.has(.diverged)
                            || $0.replica(on: node)?.has(.uniqueFiles) == true
                    }
            }
            var volumes: [CatalogVolume] = []
            for id in ids {
                do throws(CommandFailure) {
                    volumes.append(try await cluster.client.requireVolume(id))
                } catch {
                    fail(id, error)
                }
            }
            return volumes
        }

        /// Compares the volume's first member with the other members and with the replica on
        /// `-node`.
        ///
        /// Prints the files that differ, and returns whether there are any.
        private func differs(_ volume: CatalogVolume, _ channels: PeerChannels)
            throws(CommandFailure) -> Bool
        {
            var replicas = volume.members
            guard !replicas.isEmpty else { throw CommandFailure("no current replica is connected") }
            if let node {
                guard let replica = volume.replica(on: node), replica.isOpen else {
                    throw CommandFailure("\(node.http) has no open replica of it")
                }
                if replica.role != .member { replicas.append(replica) }
            }
            let sides = replicas.compactMap(\.address).map {
                ServerSide(address: $0, channels: channels)
            }
            let total = replicas.dropFirst().reduce(0) { $0 + 2 * ($1.size ?? 0) }
            let progress = ComparisonProgress("merge", total: total, format: admin.format)
            defer { progress.end() }
            for other in sides.dropFirst() {
                try FileComparison(left: sides[0], right: other, progress: progress)
                    .compare(VolumeName(collection: volume.collection, id: volume.volume))
            }
            guard progress.collisions == 0 || isForced else {
                throw CommandFailure(
                    "different files have the same key (\(progress.collisions) in all), so these may be "
                        + "different volumes with one id. A merge keeps one file of each key. To keep "
                        + "all, serve one replica from a separate cluster; to merge anyway, pass -force"
                )
            }
            guard progress.counts.differences == 0 else { return true }
            if volume.lacksMembers, let absence = volume.absence {
                throw CommandFailure("not all replicas were compared: \(absence)")
            }
            return false
        }
    }
}
