import Model
import RPC
import Wire
import WireMessages

extension RemoteVolumeServer {
    /// Files of two replicas whose cookies are compared.
    private static let samples = 16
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
            let common = theirs.lazy.filter { $0.value >= 0 }.prefix(Self.samples).map(\.key)
            guard try await haveSameCookies(Array(common), id, on: other) else { continue }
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

    /// Whether there are such files, and none has another cookie on the other server.
    private func haveSameCookies(
        _ keys: [NeedleKey], _ id: VolumeID, on other: PeerAddress
    ) async throws(PeerError) -> Bool {
        for key in keys {
            guard let own = try await status(of: key, id, on: address) else { continue }
            guard try await status(of: key, id, on: other)?.cookie == own.cookie else {
                return false
            }
        }
        return !keys.isEmpty
    }

    /// Whether the other server has a file too, or a later version, or it is of no use here.
    private func isSuperseded(
        _ key: NeedleKey, _ id: VolumeID, on other: PeerAddress
    ) async throws(PeerError) -> Bool {
        guard let own = try await status(of: key, id, on: address) else { return true }
        guard let theirs = try await status(of: key, id, on: other) else { return false }
        return own.cookie == theirs.cookie
            && (own.crc == theirs.crc || own.lastModified < theirs.lastModified)
    }

    /// `nil` for a file that is damaged or has expired.
    private func status(
        of key: NeedleKey, _ id: VolumeID, on server: PeerAddress
    ) async throws(PeerError) -> VolumeServerPb_VolumeNeedleStatusResponse? {
        do throws(PeerError) {
            return try await channels.call(
                server, timeout: Self.indexTimeout, VolumeServerPb_VolumeServer.volumeNeedleStatus,
                .with {
                    $0.volumeID = id
                    $0.needleID = key
                })
        } catch {
            // A volume that is gone says nothing about the file.
            if error.kind == .unreachable || error.description.contains("volume not found") {
                throw error
            }
            return nil
        }
    }
}
