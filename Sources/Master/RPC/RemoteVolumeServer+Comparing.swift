import Model
import RPC
import Wire
import WireMessages

extension RemoteVolumeServer {
    /// Files of two replicas whose cookies are compared.
    private static let samples = 3
    /// How long one index may travel.
    private static let indexTimeout = Duration.seconds(120)
    /// Files of the replica in question that are held in memory.
    private static let fileLimit = 8 << 20

    /// How many files its replica has that none of the others has, or had before it was deleted there.
    ///
    /// What has the same number need not be the same file: two volumes may have one id. Then their cookies
    /// differ, which are random; so those of some files are looked at.
    func countUniqueFiles(
        _ id: VolumeID, collection: String, others: [PeerAddress]
    ) async throws(PeerError) -> UInt64 {
        let name = VolumeName(collection: collection, id: id)
        var own = Set<NeedleKey>()
        try await channels.readIndex(of: name, on: address, timeout: Self.indexTimeout) { row in
            if row.isDelete { own.remove(row.key) } else { own.insert(row.key) }
            if own.count > Self.fileLimit { throw PeerError(.refused, "too many files to compare") }
        }
        var unique = own
        for other in others {
            var isLive: [NeedleKey: Bool] = [:]
            try await channels.readIndex(of: name, on: other, timeout: Self.indexTimeout) { row in
                if own.contains(row.key) { isLive[row.key] = !row.isDelete }
            }
            let common = Array(isLive.lazy.filter(\.value).prefix(Self.samples))
            var isSame = !common.isEmpty
            for (key, _) in common where isSame {
                let one = try await cookie(of: key, id, on: address)
                isSame = try await cookie(of: key, id, on: other) == one
            }
            if isSame { unique.subtract(isLive.keys) }
        }
        return UInt64(unique.count)
    }

    private func cookie(
        of key: NeedleKey, _ id: VolumeID, on server: PeerAddress
    ) async throws(PeerError) -> UInt32 {
        try await channels.call(
            server, timeout: Self.indexTimeout, VolumeServerPb_VolumeServer.volumeNeedleStatus,
            .with {
                $0.volumeID = id
                $0.needleID = key
            }
        ).cookie
    }
}
