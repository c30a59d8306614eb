import AdminClient
import ClusterClient
import CommandSupport
import Flags
import Model
import WireMessages

extension VolumeAdmin {
    private typealias Server = VolumeServerPb_VolumeServer

    /// `weed volume mark`.
    struct Mark: Previewable {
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

        func preview(_ preview: Preview) throws {
            let ids = try selection.ids(admin.masters, includingNames: false)
            try AdminSession.reading(admin.masters) { cluster in
                try await cluster.checkUnlocked()
                for volume in try await cluster.volumes(named: ids, includingLost: true) {
                    if node == nil, let absence = volume.absence {
                        preview.add(volume: volume.id) { throw CommandFailure(absence) }
                        if volume.replicas.isEmpty { continue }
                    }
                    preview.add(volume: volume.id) {
                        let nodes = try volume.replicas(on: node).map(\.node.http).listed()
                        return
                            "would be marked \(isReadOnly ? "read-only" : "writable") on \(nodes)"
                    }
                }
            }
        }

        func run() throws {
            let ids = try selection.ids(admin.masters, includingNames: false)
            let isReadOnly = isReadOnly
            let node = node
            let outcomes = Outcomes(admin.format)
            try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                try await cluster.exclusively("weed volume mark") {
                    () async throws(CommandFailure) in
                    for volume in try await cluster.volumes(named: ids, includingLost: true) {
                        if node == nil, let absence = volume.absence {
                            outcomes.failed(
                                volume.id,
                                CommandFailure("\(absence): repeat this when the others are back"))
                            if volume.replicas.isEmpty { continue }
                        }
                        for replica in try volume.replicas(on: node) {
                            await outcomes.record(volume.id, on: replica.node) {
                                () async throws(CommandFailure) in
                                try await Mark.set(
                                    volume.id, isReadOnly: isReadOnly, replica.node, cluster)
                            }
                        }
                    }
                }
            }
            try outcomes.finish()
        }

        private static func set(
            _ id: VolumeID, isReadOnly: Bool, _ node: PeerAddress, _ cluster: AdminSession
        ) async throws(CommandFailure) -> String {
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

extension Outcomes {
    /// Runs `body`, and records its result for the volume.
    func record(
        _ volume: VolumeID, on node: PeerAddress? = nil,
        _ body: () async throws(CommandFailure) -> String
    ) async {
        do throws(CommandFailure) {
            done(volume, on: node, try await body())
        } catch {
            failed(volume, on: node, error)
        }
    }
}
