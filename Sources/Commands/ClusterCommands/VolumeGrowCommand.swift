import AdminClient
import ClusterClient
import CommandSupport
import Flags
import Model
import WireMessages

extension VolumeAdmin {
    /// `weed volume grow`.
    struct Grow: Previewable {
        static let command = Command(
            "grow", "Create empty volumes in advance.",
            details: """
                weed volume grow -count=4 -collection=pics -replication=001

                Volumes are also created on demand. More writable volumes allow more concurrent \
                uploads.
                """, DryRun.option(Grow.init))

        let admin: AdminFlags
        let count: Int
        let collection: String
        let replication: String
        let ttl: String
        let disk: String
        let dataCenter: String
        let rack: String
        let node: String

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            count = flags.value(
                "count", default: 1, "Number of volumes to create, each with all its replicas.")
            collection = flags.value("collection", default: "", "Collection of the new volumes.")
            replication = flags.value(
                "replication", default: "",
                "Replication setting, such as 001. Default: the collection's rule, else -defaultReplication."
            )
            ttl = flags.value("ttl", default: "", "Time to live (TTL) of their files, such as 3d.")
            disk = flags.value("disk", default: "", "Disk type: hdd, ssd or a custom tag.")
            dataCenter = flags.value("dataCenter", default: "", "Target data center.")
            rack = flags.value("rack", default: "", "Target rack.")
            node = flags.value(
                "node", default: "", "Place one replica on this volume server (host:port).")
        }

        /// The maximum value of `-count`.
        private static let limit = 10_000

        func check() throws {
            guard (1...Grow.limit).contains(count) else {
                throw UsageError("-count must be from 1 to \(Grow.limit)")
            }
        }

        func preview(_ preview: Preview) throws {
            try AdminSession.running(admin.masters) { cluster in
                try await cluster.checkUnlocked()
                try await cluster.checkPlacement([
                    ("collection", collection), ("replication", replication), ("ttl", ttl),
                    ("disk", disk),
                    ("dataCenter", dataCenter), ("rack", rack), ("dataNode", node),
                ])
                preview.add(collection.isEmpty ? "default collection" : "collection \(collection)")
                {
                    "would get \(Quantity.count(count, "new volume"))"
                        + (count > 1 ? ", if there is room for all" : "")
                }
            }
        }

        func run() throws {
            let command = self
            let format = admin.format
            let collection = collection
            let outcomes = Outcomes(format)
            try AdminSession.with(admin.masters) { cluster async throws(CommandFailure) in
                try await cluster.exclusively("weed volume grow") {
                    () async throws(CommandFailure) in
                    let before = Set(try await cluster.volumes(collection: collection).map(\.id))
                    _ = try await cluster.ask(
                        MasterPb_Seaweed.volumeGrow, command.request, within: .seconds(600))
                    for volume in try await cluster.volumes(collection: collection)
                    where !before.contains(volume.id) {
                        let locations = volume.replicas.map(\.node.http).joined(separator: ", ")
                        outcomes.done(volume.id, "created on \(locations)")
                    }
                }
            }
            try outcomes.finish()
        }

        private var request: MasterPb_VolumeGrowRequest {
            .with {
                $0.writableVolumeCount = UInt32(count)
                $0.collection = collection
                $0.replication = replication
                $0.ttl = ttl
                $0.diskType = disk
                $0.dataCenter = dataCenter
                $0.rack = rack
                $0.dataNode = node
            }
        }
    }
}
