import AdminClient
import ClusterClient
import CommandSupport
import Flags
import Model
import WireMessages

extension VolumeAdmin {
    private typealias Server = VolumeServerPb_VolumeServer

    /// `weed volume mark`.
    struct Mark: VolumeChange {
        static let command = Command(
            "mark", "Mark volumes read-only or writable. The mark persists across restarts.",
            details: """
                weed volume mark -readonly 3 5-7
                weed volume mark -writable 3

                A read-only volume serves reads and rejects uploads and deletes. If it is read-only \
                because part of its data is lost, -writable gives up the changes in that part.
                """, DryRun.option(Mark.init))

        let admin: AdminFlags
        let isReadOnly: Bool
        let isWritable: Bool
        let node: PeerAddress?
        let selection: ClusterVolumes
        let needsLock = true

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            isReadOnly = flags.isOn("readonly", "Mark the volumes read-only.")
            isWritable = flags.isOn("writable", "Mark the volumes writable.")
            node = flags.node("node", "Only the replicas on this volume server (host:port).")
            selection = ClusterVolumes(flags)
        }

        func check() throws {
            guard isReadOnly != isWritable else {
                throw UsageError("specify either -readonly or -writable")
            }
            try selection.check()
        }

        /// The connected replicas of a volume, or with `absence`, those that cannot be marked now.
        struct Target: VolumeTarget {
            let volume: ListedVolume
            var absence: String?

            var id: VolumeID { volume.id }
        }

        func plan(_ cluster: AdminSession) async throws -> [Target] {
            let ids = try await selection.ids(in: cluster, includingNames: false)
            var targets: [Target] = []
            for volume in try await cluster.volumes(named: ids, includingLost: true) {
                if node == nil, let absence = volume.absence {
                    targets.append(Target(volume: volume, absence: absence))
                    if volume.replicas.isEmpty { continue }
                }
                targets.append(Target(volume: volume))
            }
            return targets
        }

        func describe(_ target: Target, _ cluster: AdminSession) throws -> String? {
            if let absence = target.absence { throw CommandFailure(absence) }
            let nodes = try target.volume.replicas(on: node, subject: "it").map(\.node.http)
                .listed()
            return "would be marked \(isReadOnly ? "read-only" : "writable") on \(nodes)"
        }

        func perform(_ targets: [Target], _ cluster: AdminSession, _ outcomes: Outcomes)
            async throws
        {
            try await cluster.exclusively("weed volume mark") {
                for target in targets {
                    do throws(CommandFailure) {
                        if let absence = target.absence {
                            throw CommandFailure("\(absence): repeat this when the others are back")
                        }
                        for replica in try target.volume.replicas(on: node, subject: "it") {
                            await outcomes.record(target.id, on: replica.node) {
                                try await mark(target.id, on: replica.node, cluster)
                            }
                        }
                    } catch {
                        outcomes.failed(target.id, error)
                    }
                }
            }
        }

        private func mark(_ id: VolumeID, on node: PeerAddress, _ cluster: AdminSession)
            async throws -> String
        {
            guard isReadOnly else {
                _ = try await cluster.ask(
                    node, Server.volumeMarkWritable, .with { $0.volumeID = id })
                return "writable"
            }
            _ = try await cluster.ask(
                node, Server.volumeMarkReadonly,
                .with {
                    $0.volumeID = id
                    $0.persist = true
                })
            return "read-only"
        }
    }
}
