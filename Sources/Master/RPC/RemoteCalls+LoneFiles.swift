import Model
import RPC
import Wire
import WireMessages

extension RemoteCalls {
    /// Files of two copies whose cookies are compared.
    private static let samples = 3
    /// How long one index may travel.
    private static let indexTimeout = Duration.seconds(120)
    /// Files of the copy in question that are held in memory.
    private static let fileLimit = 8 << 20

    /// How many files a copy of a volume has that none of the others has, or had before it was deleted there.
    ///
    /// What has the same number need not be the same file: two volumes may have one id. Then their cookies
    /// differ, which are random; so those of some files are looked at.
    static func countLoneFiles(
        of copy: DoubtfulCopy, _ channels: PeerChannels
    ) async throws(PeerError) -> Int {
        let name = VolumeName(collection: copy.collection, id: copy.volume)
        var own = Set<NeedleKey>()
        try await channels.readIndex(of: name, on: copy.server, timeout: indexTimeout) { row in
            if row.isDelete { own.remove(row.key) } else { own.insert(row.key) }
            if own.count > fileLimit { throw PeerError(.refused, "too many files to compare") }
        }
        var lone = own
        for other in copy.others {
            var isLive: [NeedleKey: Bool] = [:]
            try await channels.readIndex(of: name, on: other, timeout: indexTimeout) { row in
                if own.contains(row.key) { isLive[row.key] = !row.isDelete }
            }
            let common = Array(isLive.lazy.filter(\.value).prefix(samples))
            var isSame = !common.isEmpty
            for (key, _) in common where isSame {
                let one = try await cookie(of: key, name.id, on: copy.server, channels)
                isSame = try await cookie(of: key, name.id, on: other, channels) == one
            }
            if isSame { lone.subtract(isLive.keys) }
        }
        return lone.count
    }

    private static func cookie(
        of key: NeedleKey, _ id: VolumeID, on server: PeerAddress, _ channels: PeerChannels
    ) async throws(PeerError) -> UInt32 {
        try await channels.call(
            server, timeout: indexTimeout, VolumeServerPb_VolumeServer.volumeNeedleStatus,
            .with {
                $0.volumeID = id
                $0.needleID = key
            }
        ).cookie
    }
}
