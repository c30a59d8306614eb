import ClusterClient
package import Log
package import Model
import Needles
import PeerCalls
import RPC
import Locks
import ReplicaControl
import WireMessages

extension VolumeTransfer {
    /// How long another replica may take to send its index, or one record.
    private static let healTimeout = Duration.seconds(300)

    /// Replaces damaged files in the transferred volume with intact records from other replicas.
    ///
    /// The source is tried last, in case the data was corrupted in transit.
    ///
    /// - Returns: The keys of the files that no replica has intact.
    @discardableResult
    package func heal(
        _ damaged: Set<NeedleKey>, of name: VolumeName, from replicas: [PeerAddress], logger: Logger
    ) async throws -> Set<NeedleKey> {
        var left = damaged
        for replica in replicas.filter({ $0 != source }) + [source] where !left.isEmpty {
            let before = left.count
            do {
                var rows: [NeedleKey: IndexRow] = [:]
                try await channels.readIndex(
                    of: name, on: replica, timeout: VolumeTransfer.healTimeout
                ) { if left.contains($0.key) { rows[$0.key] = $0 } }
                // A base that lacks shards ends the loop, so the records after it come first.
                for row in rows.values.sorted(by: { $0.offset > $1.offset }) where !row.isDelete {
                    guard let record = try await record(at: row, of: name.id, on: replica),
                        try await replace(row.key, with: record)
                    else { continue }
                    left.remove(row.key)
                }
            } catch let error as PeerError {
                logger.warning(
                    "volume \(name.id): damaged files could not be fetched from \(replica): \(error)"
                )
            }
            try Task.checkCancellation()
            guard left.count < before else { continue }
            logger.notice(
                "volume \(name.id): repaired \(before - left.count) damaged files from \(replica)")
        }
        return left
    }

    private func replace(_ key: NeedleKey, with record: [UInt8]) async throws -> Bool {
        let isReplaced = Mutex(false)
        try await blocking { [target] in
            let result = try target.replace(key, with: record)
            isReplaced.withLock { $0 = result }
        }
        return isReplaced.withLock { $0 }
    }

    /// Fetches the raw record that an `.idx` entry points to, or returns `nil` if the record is too
    /// large or unreadable.
    private func record(
        at row: IndexRow, of id: VolumeID, on replica: PeerAddress
    ) async throws(PeerError) -> [UInt8]? {
        guard row.size > 0, row.size <= Volume.rawRecordBytes else { return nil }
        let request = VolumeServerPb_ReadNeedleBlobRequest.with {
            $0.volumeID = id
            $0.offset = Int64(clamping: row.offset)
            $0.size = row.size
        }
        return try await channels.call(replica, timeout: VolumeTransfer.healTimeout) {
            client -> [UInt8]? in
            do {
                return try await client.unary(Pb.readNeedleBlob, request).needleBlob
            } catch let error as RPCError where error.code == .unknown {
                return nil
            }
        }
    }
}
