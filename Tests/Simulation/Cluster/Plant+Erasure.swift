import Shards
import Allocation
import Model
import Platform
import ReplicaControl

@testable import Cluster
@testable import DiskSupport
@testable import Needles
@testable import Replication

/// The planted bugs of erasure coding, which the scripts in ``EncodingTests`` catch.
extension World {
    var plantedRules: RebaseRules {
        var rules = RebaseRules()
        let correct = rules.keepsRow
        switch plant {
        case .tombstone: rules.keepsRow = { $1?.isDeleted != false || correct($0, $1, $2) }
        case .fingerprint: rules.keepsRow = { _, entry, _ in entry?.isDeleted == false }
        case .appendTime:
            rules.keepsRow = { row, entry, _ in
                entry?.isDeleted == false && entry?.summary?.fingerprint == row.summary.fingerprint
            }
        default: return rules
        }
        rules.isUnchanged = { _, _ in true }
        return rules
    }

    func planted(_ base: any BaseSource, of id: VolumeID, on machine: Machine) -> any BaseSource {
        guard plant == .tableScan || plant == .unreachableBase || plant == .storeOutage else {
            return base
        }
        let own = plant == .tableScan ? machine.disk.content(machine.paths(id).data) : nil
        return PlantedBase(base: base, ownFile: own.map { Inode(durable: $0) })
    }

    func planted(_ operation: ShardOperation, at server: Server) -> ShardOperation {
        guard plant == .shardToken, case .remove(let id, _) = operation else { return operation }
        return .remove(id, nonce: server.shards?.shards[id]?.nonce ?? 0)
    }

    func planted(_ status: ShardStatus) -> ShardStatus {
        var status = status
        if plant == .shardVerification { status.isDamaged = false }
        if plant == .shardChecksum,
            let last = shards[status.id.volume].files.max(by: { $0.id < $1.id })
        {
            status.checksum = last.intact?.checksums[status.id.number] ?? 0
        }
        return status
    }

    /// A tiered volume that seems to have no files is rewritten by the vacuum.
    func plantedInfo(of volume: Volume) -> VolumeInfo {
        var info = volume.info
        if plant == .tieredVacuum, volume.base != nil { info.deleteCount = info.fileCount }
        return info
    }

    func planted(_ room: DirectoryRoom) -> DirectoryRoom {
        var room = room
        if plant == .minFreeSpace { room.usableBytes = room.freeBytes }
        return room
    }

    func plantedBase(_ status: ReplicaStatus, of id: VolumeID) -> Encoding? {
        guard plant != nil, let base = status.base else { return status.base }
        let isRetired = register.catalog[id]?.encodings.retired.contains(base.id) == true
        let isHidden =
            (plant == .fenceReply && status.phase == .fenced)
            || (plant == .retiredBase && isRetired)
        return isHidden ? nil : base
    }

    func plantRetirement(in row: inout VolumeRow, by leader: Leader) {
        if plant == .pendingObjects, let old = register.catalog[row.id],
            !row.encodings.retired.isEmpty
        {
            row.encodings = old.encodings
        }
        guard plant == .acceptedLoss, leader.scheduler.running[row.id]?.kind == .accept,
            let listed = register.catalog[row.id]?.encodings.listed
        else { return }
        row.encodings.retire(listed.map(\.encoding.id).filter { row.encodings[$0] == nil })
    }

    func plantRecovery(from earlier: Catalog) {
        for id in oracle.ids where plant == .recoveredRetirement {
            guard var row = register.catalog[id] else { continue }
            row.encodings.retired = earlier[id]?.encodings.retired ?? []
            propose(.changeCatalog([.put(row)]))
        }
    }
}

/// Reads the replica's own file instead of the shards, or else calls every failure damage.
private struct PlantedBase: BaseSource {
    let base: any BaseSource
    let ownFile: Inode?

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(BaseError) {
        guard unsafe ownFile?.read(into: buffer, at: offset) == nil else { return }
        do throws(BaseError) {
            try unsafe base.read(into: buffer, at: offset)
        } catch {
            throw .damaged(error.description)
        }
    }

    func verify(isCancelled: () -> Bool) throws(BaseError) {
        try base.verify(isCancelled: isCancelled)
    }
}
