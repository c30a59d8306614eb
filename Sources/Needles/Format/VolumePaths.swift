import Glibc
import Model
import Platform

/// The paths of a volume's files.
///
/// Data files are accessed through `Disk`. LMDB index files are always on the real file system.
struct VolumePaths: Sendable, Equatable {
    let directory: String
    /// The directory of the index files, which is usually `directory`.
    let indexDirectory: String
    let name: VolumeName

    /// The name of a ``BlobStore``'s volume, which no other can have.
    static let blobName = VolumeName(collection: "/", id: 0)
    /// The start of that volume's file names, in which no server finds a volume id.
    static let blobStem = "blobstore"

    static func name(ofStem stem: String) -> VolumeName? {
        stem == blobStem ? blobName : VolumeName(baseName: stem)
    }

    var holdsBlobs: Bool { name.id == 0 && name == Self.blobName }
    /// The start of the names of the volume's files.
    var stem: String { holdsBlobs ? Self.blobStem : "\(name)" }
    var kind: CollectionKind { CollectionKind(name.collection) }
    private var base: String { "\(directory)/\(stem)" }
    var data: String { base + ".dat" }
    var info: String { base + ".vif" }
    private var indexBase: String { "\(indexDirectory)/\(stem)" }
    /// The SeaweedFS index.
    var legacyIndex: String { indexBase + ".idx" }
    /// The LMDB files of a names volume's index by name, and of its construction.
    var orderedIndex: String { indexBase + ".by-name" }
    var orderedScratch: String { indexBase + ".by-name-scratch" }
    /// How far a ``BlobStore``'s index by name reaches; see ``KeyIndexFile``.
    var orderedPosition: String { indexBase + ".by-name-position" }
    /// The data file of a ``BlobStore``'s copy until it is complete, which no opening removes.
    var unfinishedBlobCopy: String { base + ".unfinished" }
    /// The new data file during a compaction.
    var compaction: String { base + ".cpd" }
    /// The suffix of files that are being copied from another server.
    static let incomingSuffix = ".incoming"
    /// The data file while it is being copied from another server.
    var incoming: String { base + VolumePaths.incomingSuffix }
    /// The SeaweedFS index while it is being copied.
    var incomingIndex: String { legacyIndex + VolumePaths.incomingSuffix }
    /// The index and commit marker of a SeaweedFS compaction.
    var legacyCompactedIndex: String { indexBase + ".cpx" }
    var legacyCommitMarker: String { base + ".cpc" }
    /// Marks an unfinished copy of a volume.
    var unfinishedCopyNote: String { base + ".note" }
    /// Marks a volume whose changes are on hold for a move to another server.
    var held: String { base + ".held" }
    /// The replica's persistent membership state; see ``ReplicaFile``.
    var replica: String { base + ".replica" }
    /// The marker file that SeaweedFS leaves after a write error that it could not undo.
    var unavailable: String { base + ".unavailable" }
    /// The paths of SeaweedFS's index files and folders, which all become stale when the `.idx`
    /// does.
    ///
    /// Both the data directory and the index directory are covered, because SeaweedFS may have run
    /// with a different `-dir.idx`.
    var derived: [String] {
        let bases = indexBase == base ? [base] : [indexBase, base]
        return bases.flatMap { base in [".idx", ".sdx", ".rdb", ".ldb"].map { base + $0 } }
    }

    /// Returns the path of the `.idx`, falling back to the data directory if it exists only there.
    func foundLegacyIndex(_ disk: any Disk) -> String {
        let beside = base + ".idx"
        return !disk.exists(legacyIndex) && disk.exists(beside) ? beside : legacyIndex
    }

    /// Makes removals and renames in both directories durable.
    func syncDirectories(_ disk: any Disk) throws(DiskError) {
        try disk.syncDirectory(directory)
        if indexDirectory != directory { try disk.syncDirectory(indexDirectory) }
    }

    /// Returns the path for saving the torn (partly written) end of the data file before the file
    /// is truncated at `offset`.
    ///
    /// A ``BlobStore`` has nobody to remove such files, so it keeps only the last.
    func torn(at offset: UInt64) -> String {
        holdsBlobs ? base + ".torn" : "\(base).torn-\(offset)-\(WallClock.seconds)"
    }

    /// Returns the path for saving records that reconciliation replaces; see ``DisplacedRecords``.
    func displaced(at time: UInt64) -> String { "\(base).displaced-\(time)" }

    /// Returns the path of an index file; each compaction or rebuild creates a new generation.
    ///
    /// The numbers only increase, so a name is not reused while a reader may have the old file
    /// open.
    func index(_ generation: UInt64) -> String {
        "\(indexDirectory)/\(stem).\(generation).lmdb"
    }

    /// Returns the generations of the existing index files, newest first.
    func indexGenerations() -> [UInt64] {
        let files = try? PosixDisk().list(indexDirectory, prefix: "\(stem).")
        return VolumePaths.indexGenerations(files ?? [])[stem] ?? []
    }

    /// Returns the index generations found in `files`, grouped by volume name, newest first.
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

    /// Returns whether the volume's other files exist without its data file.
    func hasLostDataFile(_ disk: any Disk) -> Bool {
        disk.exists(info) && !disk.exists(data) && !indexGenerations().isEmpty
    }

    /// Returns whether there are SeaweedFS shards of the volume, which share its settings file.
    func sharesInfoWithShards(_ disk: any Disk) -> Bool {
        disk.exists(base + ".ecx") || disk.exists(indexBase + ".ecx")
    }

    /// Removes the volume's files, except for saved torn tails and displaced records.
    ///
    /// Blocks. If `keepingNote` is true, ``unfinishedCopyNote`` is kept too.
    func removeFiles(_ disk: any Disk, keepingNote: Bool = false) throws(NeedleError) {
        // The index goes first, because it can be rebuilt, and because an index without its data
        // file looks like a loss.
        for number in indexGenerations() { removeIndex(number) }
        do throws(DiskError) {
            let keepsInfo = sharesInfoWithShards(disk)
            // The data file must be gone for good before the files that keep it from taking writes.
            let hasData = disk.exists(data)
            try disk.remove(data)
            if hasData { try disk.syncDirectory(directory) }
            for file in [info, compaction, held, replica, unavailable] + derived
            where file != info || !keepsInfo {
                try disk.remove(file)
            }
            if !keepingNote { try disk.remove(unfinishedCopyNote) }
            try syncDirectories(disk)
        } catch {
            throw NeedleError(error)
        }
        guard CollectionKind(name.collection).hasOrderedIndex else { return }
        for path in [orderedIndex, orderedScratch] { removeEnvironment(path) }
    }

    /// Removes an index file and its lock file.
    func removeIndex(_ generation: UInt64) { removeEnvironment(index(generation)) }

    private func removeEnvironment(_ path: String) {
        unsafe unlink(path)
        unsafe unlink(path + "-lock")
    }
}
