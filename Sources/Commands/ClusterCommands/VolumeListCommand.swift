import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl

/// The admin subcommands of `weed volume`.
enum VolumeAdmin {
    static func commands(_ checkBuckets: @escaping BucketCheck) -> [Command] {
        [
            List.command, Files.command, Verify.command, Mark.command, Replication.command,
            Degrade.command,
            Grow.command, Vacuum.command, Coding.encodeCommand, Coding.tierCommand,
            Coding.decodeCommand(checkBuckets), Move.command,
            Balance.command.alias(from: "weed cluster"), Repair.command,
            Merge.command, Accept.command(checkBuckets), Forget.command(checkBuckets),
            Jobs.command.alias(from: "weed"), Delete.command(checkBuckets),
        ]
    }

    /// The values of `weed volume list -state`.
    enum Selection: String, CaseIterable, FlagValue {
        case all, writable, unwritable, readonly, full, missing, encoded, tiered, unconverted

        func matches(_ volume: ListedVolume) -> Bool {
            switch self {
            case .all: true
            case .writable: volume.reason == nil
            case .unwritable: volume.reason != nil
            case .readonly: volume.isReadOnly
            case .full: volume.isFull
            case .missing: volume.isUnderReplicated || volume.encoded?.shardProblem != nil
            case .encoded: volume.encoded?.ratio != nil
            case .tiered: volume.isTiered
            case .unconverted: volume.unconverted != nil
            }
        }
    }

    /// `weed volume list`.
    struct List: Runnable {
        static let command = Command(
            "list", "List volumes with their sizes, locations and states.",
            details: """
                weed volume list -collection=pics
                weed volume list -state=missing -o json
                weed volume list -node=10.0.0.1:8080 3-7
                """, List.init)

        let admin: AdminFlags
        let collection: String?
        let node: PeerAddress?
        let state: Selection
        let numbers: VolumeArguments

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            collection = flags.optional(
                "collection", VolumeArguments.collectionHelp)
            node = flags.node("node", "Only volumes on this volume server (host:port).")
            state = flags.value(
                "state", default: .all,
                "Only volumes in this state; missing means lacking replicas or shards, and "
                    + "unconverted means in SeaweedFS's shards."
            )
            numbers = VolumeArguments(flags, isRequired: false)
        }

        func check() throws { _ = try numbers.ids() }

        func run() throws {
            let collection = collection
            let node = node
            let state = state
            let ids = try numbers.ids()
            let inventory = try AdminSession.with(admin.masters) {
                cluster async throws(CommandFailure) in
                try await cluster.inventory(includingNamesOf: collection, ids)
            }
            guard ![.encoded, .tiered].contains(state) || !inventory.hidesShards else {
                throw AdminSession.disabledHTTP
            }
            let found = inventory.includingUnserved.filter { volume in
                let servers =
                    (volume.replicas + volume.unlisted).map(\.node.http) + volume.shardHolders
                    + [volume.unserved?.place].compactMap(\.self)
                return state.matches(volume) && (node.map { servers.contains($0.http) } ?? true)
            }
            Terminal.out(admin.format == .json ? List.json(found) : List.table(found))
            if let gap = inventory.undescribed {
                throw CommandFailure("the list is incomplete: \(gap)")
            }
        }

        private static func table(_ volumes: [ListedVolume]) -> String {
            var table = TextTable(
                "VOLUME#", "COLLECTION", "REPLICATION", "TTL", "DISK", "FILES#", "SIZE#",
                "GARBAGE#",
                "REPLICAS", "SHARDS", "SURVIVES", "STATE")
            let hasDiskTypes = volumes.contains { $0.diskTypes != "hdd" }
            for volume in volumes {
                let info = volume.info
                let disk = hasDiskTypes ? volume.diskTypes : ""
                let holders = "on \(Quantity.count(volume.shardHolders.count, "server"))"
                let state =
                    ([volume.reason ?? "writable", volume.encoded?.shardProblem].compactMap(\.self)
                    + volume.unlisted.map { "unlisted replica on \($0.node.http)" })
                    .joined(separator: "; ")
                guard volume.unconverted == nil, volume.unserved == nil else {
                    // Servers report neither the settings nor the files of these volumes.
                    table.add(
                        "\(volume.id)", info.collection, "", "", disk, "", "", "",
                        volume.unserved?.place ?? "", volume.unserved == nil ? holders : "", "",
                        state)
                    continue
                }
                table.add(
                    "\(volume.id)", info.collection,
                    volume.encoded?.decodedReplication ?? "\(info.replication)", "\(info.ttl)",
                    disk, "\(volume.files)", Quantity.size(info.size),
                    Quantity.size(volume.shownGarbage),
                    volume.replicas.map(\.node.http).joined(separator: ", "),
                    volume.encoded?.ratio.map { "\($0) \(holders)" } ?? "",
                    volume.encoded?.survives?.description ?? "", state)
            }
            table.omitIfBlank("DISK")
            table.omitIfBlank("SHARDS")
            table.omitIfBlank("SURVIVES")
            return table.text
        }

        private static func json(_ volumes: [ListedVolume]) -> String {
            var json = JSONWriter(pretty: true)
            json.array {
                for volume in volumes { volume.write(to: &$0) }
            }
            return json.text
        }
    }
}

extension ListedVolume {
    /// The garbage without the 32-byte record that ends every thin replica, which no vacuum removes.
    fileprivate var shownGarbage: UInt64 {
        info.deletedByteCount - (encoded == nil ? 0 : min(32, info.deletedByteCount))
    }

    /// The types of the replicas' disks, of which a volume has two while it moves.
    fileprivate var diskTypes: String {
        let types = (replicas.map(\.info) + [info]).map { DiskTypeName.shown($0.diskType) }
        return Set(types).sorted().joined(separator: ", ")
    }

    fileprivate func write(to json: inout JSONWriter) {
        let info = info
        json.object {
            $0.field("volume", id)
            $0.field("collection", info.collection)
            $0.field("replication", "\(info.replication)")
            $0.field("ttl", "\(info.ttl)")
            $0.field("diskType", info.diskType.isEmpty ? "hdd" : info.diskType)
            $0.field("files", files)
            $0.field("bytes", info.size)
            $0.field("garbageBytes", info.deletedByteCount)
            $0.field("takesFiles", reason == nil)
            if let reason { $0.field("reason", reason) }
            if unconverted != nil { $0.field("isUnconverted", true) }
            encoded?.writeShards(to: &$0)
            if !unlisted.isEmpty {
                $0.array("unlistedOn") { for replica in unlisted { $0.value(replica.node.http) } }
            }
            $0.array("copies") {
                for replica in replicas {
                    $0.object {
                        $0.field("node", replica.node.http)
                        $0.field("diskType", DiskTypeName.shown(replica.info.diskType))
                        $0.field("files", replica.info.files)
                        $0.field("bytes", replica.info.size)
                        $0.field("isReadOnly", replica.info.isReadOnly)
                    }
                }
            }
        }
    }
}

extension CatalogVolume {
    fileprivate func writeShards(to json: inout JSONWriter) {
        if isTiered == true { json.field("isTiered", true) }
        if let ratio { json.field("ratio", ratio) }
        if let decodedReplication { json.field("decodedReplication", decodedReplication) }
        if let failureDomain { json.field("failureDomain", failureDomain) }
        if let survives { json.field("survives", document: survives) }
        json.field("diskBytes", diskSize)
        json.field("missingShards", missingShards.count)
        json.array("shards") { list in
            for shard in shards {
                list.object {
                    $0.field("number", shard.number)
                    $0.field("node", shard.node)
                    $0.field("bytes", shard.size)
                    $0.field("state", "\(shard.state)")
                }
            }
        }
    }
}
