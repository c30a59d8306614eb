import Cluster
import Master
import Model
import ReplicaControl

/// Writes the `Topology` field of `/dir/status`.
struct TopologyJSON {
    let topology: Topology
    let stream: JSONStream

    func write() async throws {
        let slots = topology.slots
        let layouts = topology.shownLayouts
        try await stream.object("Topology") {
            stream.json.field("Max", slots.max)
            stream.json.field("Free", slots.free)
            try await stream.list("DataCenters", topology.serversByPlace) { center in
                try await stream.object {
                    stream.json.field("Id", center.name)
                    try await stream.list("Racks", center.racks) {
                        try await write(rack: $0.name, $0.servers)
                    }
                }
            }
            for name in ["Layouts", "layouts"] {
                try await stream.list(name, layouts) { try await write(layout: $0) }
            }
        }
    }

    private func write(rack: String, _ servers: [ServerNode]) async throws {
        try await stream.object {
            stream.json.field("Id", rack)
            try await stream.list("DataNodes", servers) { server in
                stream.json.object { write(server, to: &$0) }
                try await stream.listing.pause()
            }
        }
    }

    private func write(_ server: ServerNode, to json: inout JSONWriter) {
        // Volumes that are being created or deleted have no entry.
        let ids = server.volumes.keys.filter { topology.volumes[$0] != nil }.sorted()
        json.field("Url", server.url)
        json.field("PublicUrl", server.publicURL)
        json.field("Volumes", ids.count)
        json.field("EcShards", server.shards.count + server.unconvertedShards.count)
        json.field("Max", server.slots.max)
        json.field("VolumeIds", TopologyJSON.ranges(ids))
        guard !server.condition.problems.isEmpty else { return }
        json.object("Problems") {
            for (directory, problem) in server.condition.problems.texts.sorted(by: <) {
                $0.field(directory, problem)
            }
        }
    }

    /// Formats sorted ids as ranges, such as ` 1-5 7`.
    static func ranges(_ ids: [VolumeID]) -> String {
        var text = ""
        var position = 0
        while position < ids.count {
            var end = position
            while end + 1 < ids.count, ids[end + 1] == ids[end] + 1 { end += 1 }
            text += end == position ? " \(ids[position])" : " \(ids[position])-\(ids[end])"
            position = end + 1
        }
        return text
    }

    private func write(layout: Layout) async throws {
        try await stream.object {
            stream.json.field("replication", layout.key.replication.description)
            stream.json.field("ttl", layout.key.ttl.description)
            try await stream.list("writables", layout.writables) { stream.json.value($0) }
            stream.json.field("collection", layout.key.collection)
            stream.json.field("diskType", DiskTypeName.shown(layout.key.diskType))
            guard layout.volumeCount > layout.slots.count else { return }
            var unwritable = layout.volumes
            unwritable.removeAll { layout.isWritable($0) }
            try await stream.list("unwritables", unwritable) { id in
                stream.json.object {
                    $0.field("id", id)
                    $0.field("reason", topology.volumes[id]?.reason?.description ?? "")
                }
            }
        }
    }
}
