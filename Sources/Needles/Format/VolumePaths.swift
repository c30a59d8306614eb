internal import Glibc
internal import Model
internal import Platform

/// The files of a volume.
///
/// Data files go through the `Disk`; index files are LMDB's and lie on the real one.
struct VolumePaths: Sendable, Equatable {
    /// Directory of the data files.
    let directory: String
    /// Directory of the index files; usually the same.
    let indexDirectory: String
    let name: VolumeName

    private var base: String { "\(directory)/\(name)" }
    var data: String { base + ".dat" }
    var info: String { base + ".vif" }
    private var indexBase: String { "\(indexDirectory)/\(name)" }
    /// The original's index, where it looks for it.
    var legacyIndex: String { indexBase + ".idx" }
    /// The copy that compaction makes.
    var compaction: String { base + ".cpd" }
    /// How the names of files end that are being copied from another server.
    static let incomingSuffix = ".incoming"
    /// The data file while it is being copied from another server.
    var incoming: String { base + VolumePaths.incomingSuffix }
    /// The original's index while it is being copied.
    var incomingIndex: String { legacyIndex + VolumePaths.incomingSuffix }
    /// The original's compacted index and commit marker.
    var legacyCompactedIndex: String { indexBase + ".cpx" }
    var legacyCommitMarker: String { base + ".cpc" }
    /// Marks a copy of a volume that the original did not finish.
    var unfinishedCopyNote: String { base + ".note" }
    /// Marks a volume that has stopped because it was about to go on elsewhere.
    var held: String { base + ".held" }
    /// See ``ReplicaFile``.
    var replica: String { base + ".replica" }
    /// Left by the original after a write error it could not undo.
    var unavailable: String { base + ".unavailable" }
    /// Files that say the same as `.idx` and go stale with it, and folders of such files.
    ///
    /// Beside the data, too: the original may have had another place for them before.
    var derived: [String] {
        let bases = indexBase == base ? [base] : [indexBase, base]
        return bases.flatMap { base in [".idx", ".sdx", ".rdb", ".ldb"].map { base + $0 } }
    }

    /// The original's index that is there, beside the data if it is nowhere else.
    func foundLegacyIndex(_ disk: any Disk) -> String {
        let beside = base + ".idx"
        return !disk.exists(legacyIndex) && disk.exists(beside) ? beside : legacyIndex
    }

    /// Makes what was removed or renamed durable.
    func syncDirectories(_ disk: any Disk) throws(DiskError) {
        try disk.syncDirectory(directory)
        if indexDirectory != directory { try disk.syncDirectory(indexDirectory) }
    }

    /// Where cut-off bytes are kept.
    func torn(at offset: UInt64) -> String { "\(base).torn-\(offset)-\(WallClock.seconds)" }

    /// Where records are kept that a reconciliation replaced or deleted; `time` is in unix nanoseconds.
    func displaced(at time: UInt64) -> String { "\(base).displaced-\(time)" }

    /// The index file of a generation: a number that only grows, so that no name is used twice
    /// while a reader may still have the old file open.
    func index(_ generation: UInt64) -> String {
        "\(indexDirectory)/\(name).\(generation).lmdb"
    }

    /// Generations of index files there are, newest first.
    func indexGenerations() -> [UInt64] {
        let files = try? PosixDisk().list(indexDirectory, prefix: "\(name).")
        return VolumePaths.indexGenerations(files ?? [])["\(name)"] ?? []
    }

    /// Generations of index files among files, newest first, by the names of their volumes.
    static func indexGenerations(_ files: [String]) -> [String: [UInt64]] {
        var found: [String: [UInt64]] = [:]
        for file in files where file.hasSuffix(".lmdb") {
            let base = file.dropLast(5)
            guard let dot = base.lastIndex(of: "."),
                let number = UInt64(base[base.index(after: dot)...])
            else { continue }
            found[String(base[..<dot]), default: []].append(number)
        }
        return found.mapValues { $0.sorted(by: >) }
    }

    /// Removes the volume from disk; bytes cut off by a repair and displaced records stay.
    ///
    /// Blocks. With `butNote` the one stays that marks an unfinished copy.
    func removeFiles(_ disk: any Disk, butNote: Bool = false) throws(NeedleError) {
        do throws(DiskError) {
            // the data file first: without it the rest is no volume
            for file in [data, info, compaction, held, replica, unavailable] + derived {
                try disk.remove(file)
            }
            if !butNote { try disk.remove(unfinishedCopyNote) }
            try syncDirectories(disk)
        } catch {
            throw NeedleError(error)
        }
        for number in indexGenerations() { removeIndex(number) }
    }

    /// Removes an index file and its lock file.
    func removeIndex(_ generation: UInt64) {
        let path = index(generation)
        unsafe unlink(path)
        unsafe unlink(path + "-lock")
    }
}
