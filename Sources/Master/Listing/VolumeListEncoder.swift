import Cluster
import Model
import RPC
import WireMessages

/// Sends the `VolumeList` response, which is a single message, without holding all of it.
///
/// Protobuf puts the length of a message before its content. A first pass therefore measures the
/// volumes, and a second one encodes them again as the reader takes them. The encoder relies on
/// two facts: a message is the concatenation of its fields, and default values take no bytes.
final class VolumeListEncoder {
    /// Consecutive bytes of the response.
    private struct Part {
        let length: Int
        let encode: () -> [UInt8]
    }

    private let listing: Listing
    private let topology: Topology
    private let filter: VolumeFilter
    private let view: ToolView
    /// How many more bytes the first pass may keep, so that a short response is encoded only once.
    private var cacheBytes: Int

    init(_ listing: Listing, _ filter: VolumeFilter) throws {
        topology = try listing.snapshot().topology
        view = try ToolView(topology, filter)
        cacheBytes = 32 * listing.limits.pieceBytes
        self.listing = listing
        self.filter = filter
    }

    func send(to writer: RPCPartWriter) async throws {
        let parts = try await response()
        let length = parts.reduce(0) { $0 + $1.length }
        guard length <= RPCSettings.messageBytes else {
            throw RPCError(
                code: .resourceExhausted,
                message: "the list of \(length) bytes exceeds the limit of "
                    + "\(RPCSettings.messageBytes) bytes per message: call VolumeListStream")
        }
        // Clients report half a message as an internal error, which they do not retry.
        try listing.detachFromTerm()
        try await writer.begin(length: length)
        for part in parts {
            let bytes = part.encode()
            precondition(bytes.count == part.length, "a listing changed between its two passes")
            for piece in bytes.batches(of: listing.limits.pieceBytes) {
                try await listing.send { try await writer.write(Array(piece)) }
            }
        }
    }

    private func response() async throws -> [Part] {
        let outline = topology.outline(filter)
        if filter.isTopologyOnly { return fields(outline) }
        let whole = outline.topologyInfo
        var content = fields(MasterPb_TopologyInfo.with { $0.id = whole.id })
        for (center, place) in zip(whole.dataCenterInfos, topology.serversByPlace) {
            var parts = fields(MasterPb_DataCenterInfo.with { $0.id = center.id })
            for (info, servers) in zip(center.rackInfos, place.racks.map { $0.servers }) {
                parts += field(2, try await rack(info, servers))
            }
            parts += fields(MasterPb_DataCenterInfo.with { $0.diskInfos = center.diskInfos })
            content += field(2, parts)
        }
        content += fields(MasterPb_TopologyInfo.with { $0.diskInfos = whole.diskInfos })
        let limit = MasterPb_VolumeListResponse.with {
            $0.volumeSizeLimitMb = outline.volumeSizeLimitMb
        }
        let unserved = MasterPb_VolumeListResponse.with {
            $0.unservedVolumes = topology.unservedVolumes(filter).compactMapValues {
                topology.servers[$0]?.url
            }
        }
        return try await field(1, content) + fields(limit) + unwritableReasons() + fields(unserved)
    }

    private func rack(_ outline: MasterPb_RackInfo, _ servers: [ServerNode]) async throws -> [Part]
    {
        var parts = fields(MasterPb_RackInfo.with { $0.id = outline.id })
        for (info, server) in zip(outline.dataNodeInfos, servers) {
            parts += field(2, node(info, server))
            try await listing.pause()
        }
        return parts + fields(MasterPb_RackInfo.with { $0.diskInfos = outline.diskInfos })
    }

    private func node(_ outline: MasterPb_DataNodeInfo, _ server: ServerNode) -> [Part] {
        var parts = fields(MasterPb_DataNodeInfo.with { $0.id = outline.id })
        for (type, info) in outline.diskInfos.sorted(by: { ExactName($0.key) < ExactName($1.key) })
        {
            parts += field(2, field(1, constant(Array(type.utf8))) + field(2, disk(info, server)))
        }
        var rest = outline
        rest.id = ""
        rest.diskInfos = [:]
        return parts + fields(rest)
    }

    private func disk(_ outline: MasterPb_DiskInfo, _ server: ServerNode) -> [Part] {
        // These fields have higher numbers than the lists, and so follow them.
        var head = outline
        var tail = MasterPb_DiskInfo()
        swap(&head.maxVolumeCountByDisk, &tail.maxVolumeCountByDisk)
        swap(&head.diskTotalBytes, &tail.diskTotalBytes)
        swap(&head.diskFreeBytes, &tail.diskFreeBytes)
        let lists = measured { [view] in
            var bytes: [UInt8] = []
            let volumes = view.volumesByDisk(on: server)[outline.type] ?? []
            for ids in volumes.batches(of: VolumeFilter.batch) {
                let batch = MasterPb_DiskInfo.with {
                    $0.volumeInfos = view.messages(ids, on: server)
                }
                bytes += batch.serializedBytes()
            }
            let allShards = view.shardsByDisk(on: server)[outline.type] ?? []
            for shards in allShards.batches(of: VolumeFilter.batch) {
                let batch = MasterPb_DiskInfo.with { $0.ecShardInfos = shards.map(\.message) }
                bytes += batch.serializedBytes()
            }
            return bytes
        }
        return fields(head) + lists + fields(tail)
    }

    private func unwritableReasons() async throws -> [Part] {
        var parts: [Part] = []
        let all = filter.volumes.isEmpty ? topology.volumes.keys : filter.volumes.sorted()
        for ids in all.batches(of: VolumeFilter.batch) {
            parts += measured { [topology, filter] in
                var batch = MasterPb_VolumeListResponse()
                for id in ids {
                    guard let entry = topology.volumes[id], let reason = entry.reason,
                        filter.takes(id, of: topology.layouts[entry.layout].key.collection)
                    else { continue }
                    batch.unwritableReasons[id] = reason.description
                }
                return batch.serializedBytes()
            }
            try await listing.pause()
        }
        return parts
    }

    // MARK: Parts

    private func constant(_ bytes: [UInt8]) -> [Part] { [Part(length: bytes.count) { bytes }] }

    private func fields(_ message: some WireMessage) -> [Part] {
        constant(message.serializedBytes())
    }

    /// Measures the output of `encode`, and keeps that output while the cache has room.
    private func measured(_ encode: @escaping () -> [UInt8]) -> [Part] {
        let bytes = encode()
        guard bytes.count <= cacheBytes else { return [Part(length: bytes.count, encode: encode)] }
        cacheBytes -= bytes.count
        return constant(bytes)
    }

    /// Wraps `content` in a length-delimited field, whose number must be below 16.
    private func field(_ number: UInt8, _ content: [Part]) -> [Part] {
        var head: [UInt8] = [number << 3 | 2]
        var length = content.reduce(0) { $0 + $1.length }
        while length >= 0x80 {
            head.append(UInt8(truncatingIfNeeded: length) | 0x80)
            length >>= 7
        }
        return constant(head + [UInt8(length)]) + content
    }
}
