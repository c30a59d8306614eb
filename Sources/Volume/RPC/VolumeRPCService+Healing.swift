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
                let rows = try await findRows(of: left, status, on: replica, channels)
                for key in left.sorted() {
                    for place in rows.places(of: key) where left.contains(key) {
                        guard
                            let record = try await record(at: place, of: id, on: replica, channels)
                        else { continue }
                        if try await run({ _ in try incoming.replace(key, with: record) }) {
                            left.remove(key)
                        }
                    }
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

    private func findRows(
        of keys: Set<NeedleKey>, _ status: FileStatus, on replica: PeerAddress,
        _ channels: PeerChannels
    ) async throws(PeerError) -> RowFinder {
        try await channels.stream(replica, timeout: VolumeRPCService.healTimeout) { client in
            var request = VolumeServerPb_CopyFileRequest(".idx", of: status)
            request.compactionRevision = VolumeRPCService.anyRevision
            return try await client.serverStreaming(Pb.copyFile, request) { pieces in
                var finder = RowFinder(keys)
                for try await piece in pieces { finder.take(piece.fileContent) }
                return finder
            }
        }
    }

    /// The bytes of a record; `nil` if the replica says that there is none.
    private func record(
        at place: (offset: UInt64, size: Int32), of id: VolumeID, on replica: PeerAddress,
        _ channels: PeerChannels
    ) async throws(PeerError) -> [UInt8]? {
        guard place.size <= Volume.rawRecordBytes else { return nil }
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
