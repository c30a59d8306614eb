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
    /// Files of another size whose times are compared with one other replica; further ones count as unique.
    private static let versionLimit = 10_000

    /// How many files its replica has that none of the others has, has in a later version, or has deleted.
    ///
    /// What has the same number need not be the same file: two volumes may have one id. Then their cookies
    /// differ, which are random; so those of some files are looked at. Versions of one size count as equal.
    func countUniqueFiles(
        _ id: VolumeID, collection: String, others: [PeerAddress]
    ) async throws(PeerError) -> UInt64 {
        let name = VolumeName(collection: collection, id: id)
        var sizes: [NeedleKey: Int] = [:]
        try await channels.readIndex(of: name, on: address, timeout: Self.indexTimeout) { row in
            sizes[row.key] = row.isDelete ? nil : Int(row.size)
            if sizes.count > Self.fileLimit {
                throw PeerError(.refused, "too many files to compare")
            }
        }
        var unique = Set(sizes.keys)
        for other in others where !unique.isEmpty {
            // -1 for a deleted file
            var theirs: [NeedleKey: Int] = [:]
            try await channels.readIndex(of: name, on: other, timeout: Self.indexTimeout) { row in
                if sizes[row.key] != nil { theirs[row.key] = row.isDelete ? -1 : Int(row.size) }
            }
            let common = Array(theirs.lazy.filter { $0.value >= 0 }.prefix(Self.samples))
            var isSame = !common.isEmpty
            for (key, _) in common where isSame {
                let own = try await status(of: key, id, on: address)
                isSame = try await status(of: key, id, on: other).cookie == own.cookie
            }
            guard isSame else { continue }
            var budget = Self.versionLimit
            for (key, size) in theirs where unique.contains(key) {
                if size >= 0, size != sizes[key] {
                    budget -= 1
                    guard budget >= 0, try await isSuperseded(key, id, on: other) else { continue }
                }
                unique.remove(key)
            }
        }
        return UInt64(unique.count)
    }

    /// Whether a file here is the same as on another server, or was stored earlier.
    private func isSuperseded(
        _ key: NeedleKey, _ id: VolumeID, on other: PeerAddress
    ) async throws(PeerError) -> Bool {
        let own = try await status(of: key, id, on: address)
        let theirs = try await status(of: key, id, on: other)
        return own.cookie == theirs.cookie
            && (own.crc == theirs.crc || own.lastModified < theirs.lastModified)
    }

    private func status(
        of key: NeedleKey, _ id: VolumeID, on server: PeerAddress
    ) async throws(PeerError) -> VolumeServerPb_VolumeNeedleStatusResponse {
        try await channels.call(
            server, timeout: Self.indexTimeout, VolumeServerPb_VolumeServer.volumeNeedleStatus,
            .with {
                $0.volumeID = id
                $0.needleID = key
            })
    }
}
