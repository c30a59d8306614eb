import Log
import Model
import Needles
import RPC
import Wire
import WireMessages

extension VolumeRPCService {
    /// How long another replica may take to send its index, or one record.
    private static let healTimeout = Duration.seconds(300)

    /// Replaces the damaged files of a new copy with intact records of the other replicas.
    ///
    /// The source is asked last, in case the damage came about on the way. What nobody has intact stays an error.
    func heal(
        _ damaged: Set<NeedleKey>, of incoming: IncomingVolume, _ status: FileStatus,
        copiedFrom source: PeerAddress
    ) async throws {
        guard !damaged.isEmpty, let channels else { return }
        let id = status.volumeID
        let places = (try? await service.master?.places(of: id)) ?? []
        let replicas = places.filter { $0.url != service.url }.compactMap(\.address)
        var left = damaged
        for replica in replicas.filter({ $0 != source }) + [source] where !left.isEmpty {
            let before = left.count
            do {
                var rows: [NeedleKey: IndexRow] = [:]
                try await channels.readIndex(
                    of: VolumeName(collection: status.collection, id: id), on: replica,
                    timeout: VolumeRPCService.healTimeout
                ) { if left.contains($0.key) { rows[$0.key] = $0 } }
                for row in left.sorted().compactMap({ rows[$0] }) where !row.isDelete {
                    guard let record = try await record(at: row, of: id, on: replica, channels),
                        try await run({ _ in try incoming.replace(row.key, with: record) })
                    else { continue }
                    left.remove(row.key)
                }
            } catch let error as PeerError {
                service.logger.warning(
                    "volume \(id): damaged files could not be fetched from \(replica): \(error)")
            }
            try Task.checkCancellation()
            guard left.count < before else { continue }
            service.logger.notice(
                "volume \(id): repaired \(before - left.count) damaged files from \(replica)")
        }
    }

    /// The bytes of a record; `nil` if the replica says that there is none.
    private func record(
        at place: IndexRow, of id: VolumeID, on replica: PeerAddress,
        _ channels: PeerChannels
    ) async throws(PeerError) -> [UInt8]? {
        guard place.size > 0, place.size <= Volume.rawRecordBytes else { return nil }
        let request = VolumeServerPb_ReadNeedleBlobRequest.with {
            $0.volumeID = id
            $0.offset = Int64(clamping: place.offset)
            $0.size = place.size
        }
        return try await channels.call(replica, timeout: VolumeRPCService.healTimeout) {
            client -> [UInt8]? in
            do {
                return try await client.unary(Pb.readNeedleBlob, request).needleBlob
            } catch let error as RPCError where error.code == .unknown {
                return nil
            }
        }
    }
}

extension VolumePlace {
    fileprivate var address: PeerAddress? {
        PeerAddress(url).map { PeerAddress(host: $0.host, port: $0.port, grpcPort: grpcPort) }
    }
}
