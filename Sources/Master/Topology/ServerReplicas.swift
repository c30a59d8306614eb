package import Model
import ReplicaControl

/// A compact table of one server's replicas, using about 120 bytes for each.
package struct ServerReplicas {
    /// The field values that many replicas have in common, stored once and shared by reference.
    private final class Profile: Sendable {
        let replica: ReportedReplica

        init(_ replica: ReportedReplica) { self.replica = replica }
    }

    /// The fields specific to one replica.
    ///
    /// For 64-bit fields that rarely exceed 32 bits, only the low half is stored here. The high
    /// half is in the shared `Profile`.
    private struct Row {
        let profile: Profile
        let collection: String
        let size, deletedByteCount, openID: UInt64
        let history: ReplicaHistory
        let fileCount, deleteCount, modifiedAtSecond, epoch, scrubbedAt: UInt32
        let id: VolumeID
        let diskID: UInt32
        let compactRevision: UInt16

        init(_ replica: ReportedReplica, _ profile: Profile) {
            let info = replica.info
            let status = replica.status
            self.profile = profile
            history = status?.history ?? ReplicaHistory()
            id = info.id
            collection = info.collection
            diskID = info.diskID
            size = info.size
            deletedByteCount = info.deletedByteCount
            compactRevision = info.compactRevision
            openID = status?.openID ?? 0
            fileCount = UInt32(truncatingIfNeeded: info.fileCount)
            deleteCount = UInt32(truncatingIfNeeded: info.deleteCount)
            modifiedAtSecond = UInt32(truncatingIfNeeded: info.modifiedAtSecond)
            epoch = UInt32(truncatingIfNeeded: status?.epoch ?? 0)
            scrubbedAt = UInt32(truncatingIfNeeded: status?.scrubbedAt ?? 0)
        }

        var replica: ReportedReplica {
            var replica = profile.replica
            replica.info.id = id
            replica.info.collection = collection
            replica.info.diskID = diskID
            replica.info.size = size
            replica.info.deletedByteCount = deletedByteCount
            replica.info.compactRevision = compactRevision
            replica.info.fileCount |= UInt64(fileCount)
            replica.info.deleteCount |= UInt64(deleteCount)
            replica.info.modifiedAtSecond |= Int64(modifiedAtSecond)
            replica.status?.openID = openID
            replica.status?.history = history
            replica.status?.epoch |= UInt64(epoch)
            replica.status?.scrubbedAt |= UInt64(scrubbedAt)
            return replica
        }
    }

    /// The maximum number of profiles cached for reuse; a miss only costs memory.
    private static let profileLimit = 16

    /// The pages are small, because a heartbeat copies each page that it changes during a listing.
    private var rows = PagedArray<Row>(pageBits: 5)
    private var positions: [VolumeID: UInt32] = [:]
    /// The cached profiles, from least to most recently used.
    private var profiles: [Profile] = []
    /// The wrapping sum of the replicas' hashes, with which the leader verifies delta heartbeats.
    private(set) var digest: UInt64 = 0

    package var count: Int { rows.count }
    package var keys: [VolumeID] { rows.map(\.id) }
    package var values: some RandomAccessCollection<ReportedReplica> {
        rows.indices.lazy.map { rows[$0].replica }
    }

    func contains(_ id: VolumeID) -> Bool { positions[id] != nil }

    func randomID(using random: inout some RandomNumberGenerator) -> VolumeID? {
        rows.indices.randomElement(using: &random).map { rows[$0].id }
    }

    package subscript(id: VolumeID) -> ReportedReplica? {
        positions[id].map { rows[Int($0)].replica }
    }

    mutating func reserveCapacity(_ count: Int) {
        guard count > positions.capacity else { return }
        positions.reserveCapacity(count)
    }

    /// Inserts or replaces a replica, and returns the previous value.
    mutating func update(_ replica: ReportedReplica) -> ReportedReplica? {
        let row = Row(replica, profile(of: replica))
        digest &+= replica.listed.digest
        guard let position = positions[row.id] else {
            positions[row.id] = UInt32(rows.count)
            rows.append(row)
            return nil
        }
        let old = rows[Int(position)].replica
        rows[Int(position)] = row
        digest &-= old.listed.digest
        return old
    }

    mutating func remove(_ id: VolumeID) -> ReportedReplica? {
        guard let position = positions.removeValue(forKey: id) else { return nil }
        rows.swapAt(Int(position), rows.count - 1)
        let old = rows.removeLast().replica
        if position < rows.count { positions[rows[Int(position)].id] = position }
        digest &-= old.listed.digest
        return old
    }

    private mutating func profile(of replica: ReportedReplica) -> Profile {
        var common = replica
        common.info = VolumeInfo(
            id: 0, replication: replica.info.replication, ttl: replica.info.ttl,
            diskType: replica.info.diskType, version: replica.info.version,
            readOnlyReason: replica.info.readOnlyReason,
            readOnlyCanDelete: replica.info.readOnlyCanDelete)
        common.info.fileCount = replica.info.fileCount & ~0xFFFF_FFFF
        common.info.deleteCount = replica.info.deleteCount & ~0xFFFF_FFFF
        common.info.modifiedAtSecond = replica.info.modifiedAtSecond & ~0xFFFF_FFFF
        common.status?.openID = 0
        common.status?.history = ReplicaHistory()
        common.status?.epoch &= ~0xFFFF_FFFF
        common.status?.scrubbedAt &= ~0xFFFF_FFFF
        // No other replica has this base, so caching the profile would only evict useful ones.
        if replica.isThin { return Profile(common) }
        if let last = profiles.last, last.replica == common { return last }
        let known = profiles.lastIndex { $0.replica == common }
        let profile = known.map { profiles.remove(at: $0) } ?? Profile(common)
        if profiles.count == ServerReplicas.profileLimit { profiles.removeFirst() }
        profiles.append(profile)
        return profile
    }
}
