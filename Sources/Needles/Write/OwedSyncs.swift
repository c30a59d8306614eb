import Locks
import Platform

/// The syncs that have failed at a file switch or an opening, and that ``FailedAppend`` repeats.
///
/// A second sync alone would succeed without writing anything, so each is preceded by new writes.
struct OwedSyncs: Sendable {
    /// The directories in which the name of the data file may not be durable.
    var directories: [(disk: any Disk, path: String)] = []
    /// The records that recovery has found, and could not sync.
    var records: UnwrittenPages.Records?
    /// The indexes of the data files that a crash may still bring back.
    private var replacedIndexes: [UInt64] = []

    /// Makes a volume refuse changes until the directories are synced.
    static func record(
        _ directories: [(disk: any Disk, path: String)], replacedIndex: UInt64? = nil,
        in volume: Volume, _ cause: String
    ) {
        let end = volume.state.withLock { state in
            let owed = state.owedSyncs.directories.map(\.path)
            state.owedSyncs.directories += directories.filter { !owed.contains($0.path) }
            if let replacedIndex { state.owedSyncs.replacedIndexes.append(replacedIndex) }
            return state.end
        }
        FailedAppend.record(at: end, in: volume, cause, hasRemains: false)
    }

    /// Repeats a volume's syncs on its commit thread, and throws if one fails again.
    static func settle(in volume: Volume) throws(NeedleError) {
        let (owed, data) = volume.state.withLock { ($0.owedSyncs, $0.generation.data) }
        try disk { () throws(DiskError) in
            for (disk, directory) in owed.directories {
                let path = "\(directory)/\(volume.paths.name).sync\(VolumePaths.incomingSuffix)"
                _ = try disk.open(path, .createOrTruncate)
                try disk.remove(path)
                try disk.syncDirectory(directory)
            }
        }
        for number in owed.replacedIndexes { volume.paths.removeIndex(number) }
        let isDurable = try owed.records?.makeDurable(in: data)
        volume.state.withLock { state in
            state.owedSyncs = OwedSyncs()
            if isDurable == true { state.hasLostSync = false }
        }
        guard isDurable == false else { return }
        volume.becomeReadOnly(
            "records that could not be synced at startup are lost; restart after checking the disk")
    }
}
