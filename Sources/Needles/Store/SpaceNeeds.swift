import Locks

/// Estimates the free space that a volume needs before it can give any back.
struct SpaceNeeds: Equatable {
    /// What deletes add before they make a vacuum due.
    ///
    /// With small files, the deletes in all volumes of a disk would otherwise use up the space for
    /// a ``compaction``, and no volume could ever be vacuumed.
    struct Deletes: Equatable {
        /// The most that is kept for the indexes of a directory, which grow only under a burst of
        /// deletes, after which their volumes are soon vacuumed.
        private static let indexGrowthLimit: UInt64 = 1 << 30

        /// The tombstones for half of the files.
        var tombstones: UInt64 = 0
        /// The entries that no checkpoint has written yet, and a copy of every page.
        var indexGrowth: UInt64 = 0

        var bytes: UInt64 { tombstones + min(indexGrowth, Self.indexGrowthLimit) }

        static func += (sum: inout Deletes, other: Deletes) {
            sum.tombstones += other.tombstones
            sum.indexGrowth += other.indexGrowth
        }

        static func -= (sum: inout Deletes, other: Deletes) {
            sum.tombstones -= other.tombstones
            sum.indexGrowth -= other.indexGrowth
        }
    }

    /// The index bytes per file, allowing for partly filled pages.
    private static let indexBytesPerFile: UInt64 = 48
    /// The additional index bytes per file if the index stores content hashes (fingerprints).
    private static let fingerprintBytesPerFile: UInt64 = 56

    /// About how many bytes a compaction writes: the live records and their index.
    var compaction: UInt64 = 0
    /// About how many bytes the full replica takes that the vacuum of an encoded volume needs.
    var decoding: UInt64 = 0
    var deletes = Deletes()

    init() {}

    init(of volume: Volume) {
        (compaction, decoding, deletes) = volume.state.withLock { state in
            let data = state.generation.data
            let garbage = volume.garbage(in: state)
            let files = state.counts.files - min(garbage.records, state.counts.files)
            let perFile =
                Self.indexBytesPerFile + (state.tally == nil ? 0 : Self.fingerprintBytesPerFile)
            let live = state.end - min(garbage.bytes, state.end)
            let index = files * perFile
            let deletes = Deletes(
                tombstones: files / 2 * data.length(size: 0),
                indexGrowth: (files + UInt64(state.recent.count)) * perFile)
            guard let thin = data.thin else { return (live + index, 0, deletes) }
            // No vacuum makes a tiered replica full.
            return (
                thin.localOffset(state.end) + index, thin.base.watch == nil ? live + index : 0,
                deletes
            )
        }
    }
}

extension Volume {
    /// The approximate overhead of a file in the data file and the index, in bytes.
    static let recordOverhead: UInt64 = 128

    var compactedBytes: UInt64 { SpaceNeeds(of: self).compaction }
}
