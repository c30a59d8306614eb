import Model
import Needles
import Platform
import RPC
import Volume
import WireMessages

extension VolumeRPCService {
    /// The polling interval for new records.
    static let tailInterval = Duration.seconds(1)

    /// Streams the records appended after `sinceNs`, then follows new appends.
    ///
    /// The stream ends after the idle timeout, or once a read-only volume is fully sent. With a
    /// timeout of 0, it continues until the caller disconnects.
    func volumeTailSender(
        request: VolumeServerPb_VolumeTailSenderRequest,
        response: RPCWriter<VolumeServerPb_VolumeTailSenderResponse>, context: ServerContext
    ) async throws {
        let id = request.volumeID
        let volume = try VolumeRPCService.volume(
            id, service.store,
            otherwise: RPCError(code: .notFound, message: "not found volume id \(id)"))
        guard request.excludedTopologyID.isEmpty || request.excludedTopologyID != topologyID()
        else {
            throw RPCError(
                code: .failedPrecondition,
                message: "this replica of volume \(id) is not current, and its files would replace "
                    + "newer ones: use `weed volume merge -node=\(service.url.shellWord) \(id)`")
        }
        let version = UInt32(volume.info.version)
        let limit = request.idleTimeoutSeconds
        var tail = VolumeTail(volume, since: request.sinceNs)
        var idle: UInt32 = 0
        while true {
            let isFrozen = if case .readOnly = volume.refusal() { true } else { false }
            let before = tail
            let (batch, after) = try await run(on: disk(volume.id)) { _ in
                // Wait for writes that were accepted before the volume became read-only.
                if isFrozen { try volume.settle() }
                var tail = before
                return (try tail.next(), tail)
            }
            tail = after
            try await send(batch.records, of: batch.data, in: volume, version: version, response)
            if !batch.records.isEmpty { idle = 0 }
            guard batch.isLast else { continue }
            if batch.records.isEmpty {
                if limit > 0, idle >= limit { return }
                // Send a keepalive.
                try await response.write(
                    .with {
                        $0.isLastChunk = true
                        $0.version = version
                    })
                if limit > 0, isFrozen { return }
                idle += 1
            }
            try await Task.sleep(for: VolumeRPCService.tailInterval)
        }
    }

    /// Sends records in offset order, reading nearby records from disk together, up to
    /// ``pieceBytes`` at a time.
    private func send(
        _ records: [Range<UInt64>], of data: DataSnapshot, in volume: Volume, version: UInt32,
        _ response: RPCWriter<VolumeServerPb_VolumeTailSenderResponse>
    ) async throws {
        var rest = records[...]
        while let first = rest.first {
            let start = first.lowerBound
            let near = rest.prefix { $0.upperBound - start <= VolumeRPCService.pieceBytes }
            rest = rest.dropFirst(max(1, near.count))
            guard let end = near.last?.upperBound else {
                try await send(first, of: data, in: volume, version: version, response)
                continue
            }
            try await send(data, start..<end, of: volume) { piece in
                for record in near {
                    let bytes = piece.dropFirst(Int(record.lowerBound - start)).prefix(record.count)
                    try await response.write(
                        .with {
                            $0.needleHeader = Array(bytes.prefix(DataSnapshot.headerBytes))
                            $0.needleBody = Array(bytes.dropFirst(DataSnapshot.headerBytes))
                            $0.isLastChunk = true
                            $0.version = version
                        })
                }
            }
        }
    }

    /// Sends a large record in pieces, repeating its header in each.
    private func send(
        _ record: Range<UInt64>, of data: DataSnapshot, in volume: Volume, version: UInt32,
        _ response: RPCWriter<VolumeServerPb_VolumeTailSenderResponse>
    ) async throws {
        var message = VolumeServerPb_VolumeTailSenderResponse.with { $0.version = version }
        var offset = record.lowerBound
        try await send(data, record, of: volume) { piece in
            let isFirst = offset == record.lowerBound
            if isFirst { message.needleHeader = Array(piece.prefix(DataSnapshot.headerBytes)) }
            message.needleBody = isFirst ? Array(piece.dropFirst(DataSnapshot.headerBytes)) : piece
            offset += UInt64(piece.count)
            message.isLastChunk = offset == record.upperBound
            try await response.write(message)
        }
    }
}
