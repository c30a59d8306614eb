import Model
import Needles

/// One backup of a volume, with the result of checking its data file for damage.
struct VerifiedVolume: Sendable {
    let backup: VolumeBackup
    let image: VolumeImage
    /// Whether the data file is as the backup run wrote it.
    let isIntact: Bool
    /// Whether it is certain that no write or delete was lost in a gap (an unreadable range) of the
    /// data file.
    ///
    /// This is true if the backup run recorded no loss in gaps, and the data file has not changed
    /// since.
    var hasHarmlessGaps: Bool { isIntact && backup.content?.gapBytes == 0 }
    /// A description of missing or damaged data, or `nil` if the volume is intact.
    let problem: String?

    /// The bucket that the volume belongs to; an ordinary collection of such a name has no marker.
    var bucket: BucketName? {
        guard let bucket = CollectionKind(backup.collection).bucket,
            (try? image.file(BucketName.markerKey)) != nil
        else { return nil }
        return bucket
    }

    /// Returns whether damage may have destroyed a later overwrite or delete of `file`.
    func mayBeOutdated(_ file: VolumeImage.File) -> Bool {
        let precedesGap = image.doubtfulEnd > file.range.lowerBound
        return !hasHarmlessGaps && (precedesGap || image.length != backup.content?.length)
    }

    /// Returns the TTL that the volume had in the cluster.
    ///
    /// A backup without `hasOwnSettings` may store the value of `weed backup -ttl` instead of the
    /// volume's TTL. For those backups the TTL is inferred from the files, which inherit the
    /// volume's TTL unless they have their own.
    func ownTTL() throws -> TimeToLive {
        let recorded = backup.info.ttl
        guard backup.hasOwnSettings == nil, !recorded.isNone else { return recorded }
        var shortest: TimeToLive?
        let hasFileWithoutTTL = try image.contains { file in
            guard let needle = file.needle, needle.length > 0 else { return false }
            if needle.ttl.seconds < (shortest?.seconds ?? .max) { shortest = needle.ttl }
            return needle.ttl.isNone
        }
        if hasFileWithoutTTL { return .none }
        return shortest.flatMap { $0.seconds > recorded.seconds ? $0 : nil } ?? recorded
    }
}
