import Cluster
import Master
import Model
import ReplicaControl

/// Writes the `Volumes` field of `/vol/status`.
///
/// This is the longest listing, and whatever it retains is copied when the topology changes. It
/// therefore keeps only the replica tables of its snapshot, each until that table is written.
final class VolumeStatus {
    private let stream: JSONStream
    private let slots: (max: Int, free: Int)
    private var centers: [(name: String, racks: [(name: String, urls: [String])])] = []
    /// The unwritten tables in reverse order, with the volumes that are being created or deleted.
    private var tables: [(replicas: ServerReplicas, omitted: Set<VolumeID>)] = []

    init(_ stream: JSONStream) async throws {
        let topology = try stream.listing.snapshot().topology
        self.stream = stream
        slots = topology.slots
        for center in topology.serversByPlace {
            centers.append((center.name, center.racks.map { ($0.name, $0.servers.map(\.url)) }))
            for server in center.racks.flatMap({ $0.servers }) {
                let omitted = server.volumes.keys.filter { topology.volumes[$0] == nil }
                tables.append((server.volumes, Set(omitted)))
                try await stream.listing.pause()
            }
        }
        tables.reverse()
    }

    func write() async throws {
        try await stream.object("Volumes") {
            try await stream.object("DataCenters") {
                for center in centers {
                    try await stream.object(center.name) {
                        for rack in center.racks { try await write(rack: rack.name, rack.urls) }
                    }
                }
            }
            stream.json.field("Free", slots.free)
            stream.json.field("Max", slots.max)
        }
    }

    private func write(rack: String, _ urls: [String]) async throws {
        try await stream.object(rack) {
            for url in urls {
                let (replicas, omitted) = tables.removeLast()
                let ids = replicas.keys.filter { !omitted.contains($0) }.sorted()
                try await stream.list(url, ids) {
                    if let replica = replicas[$0] { stream.json.value(replica.info) }
                }
            }
        }
    }
}
