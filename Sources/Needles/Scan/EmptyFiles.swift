import Model
import Platform

/// The records without data that an index lists as files.
///
/// SeaweedFS writes the same record for an empty file as for a delete, so only an index can tell
/// them apart.
struct EmptyFiles {
    private var offsets: Set<UInt64> = []

    init() {}

    /// Collects the empty files from the offset `start` on, from the volume's `.idx` and `index`.
    init(
        of data: DataFile, _ paths: VolumePaths, on disk: any Disk, from start: UInt64 = 1,
        index: NeedleIndex? = nil
    ) throws(NeedleError) {
        let legacy = try LegacyIndex(
            opening: paths.foundLegacyIndex(disk), on: disk, data: data,
            declared: VolumeInfoFile(reading: paths.info, on: disk)?.bytesOffset)
        try legacy?.forEachRow { (row) throws(NeedleError) in
            if row.size == 0, row.offset >= start { offsets.insert(row.offset) }
        }
        try index?.forEach { (_, entry) throws(NeedleError) in
            if let entry, entry.size == 0, entry.offset >= start { offsets.insert(entry.offset) }
        }
    }

    func contains(_ offset: UInt64) -> Bool { offsets.contains(offset) }
}
