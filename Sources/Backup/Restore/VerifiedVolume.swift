internal import Model
internal import Needles

/// A volume of a generation, read and verified.
struct VerifiedVolume: Sendable {
    let backup: VolumeBackup
    let image: VolumeImage
    /// Whether its only damage is what was corrected when it was backed up.
    let hasHarmlessGaps: Bool
    /// What it lacks; `nil` if nothing.
    let problem: String?

    /// Whether a later version of a file, or its delete, may have been lost to damage.
    func mayBeOutdated(_ file: VolumeImage.File) -> Bool {
        let precedesGap = image.gaps.last?.upperBound ?? 0 > file.range.lowerBound
        return !hasHarmlessGaps && (precedesGap || image.length != backup.content?.length)
    }

    /// The TTL that the volume had in the cluster.
    ///
    /// A record of 0.2 may have the value of `weed backup -ttl` instead. The files show that: a volume gives
    /// its TTL to every file that has none.
    func ownTTL() throws -> TimeToLive {
        let recorded = backup.info.ttl
        guard backup.hasOwnSettings == nil, !recorded.isNone else { return recorded }
        var shortest: TimeToLive?
        let hasLastingFile = try image.contains { file in
            guard let needle = file.needle, needle.length > 0 else { return false }
            if needle.ttl.seconds < shortest?.seconds ?? .max { shortest = needle.ttl }
            return needle.ttl.isNone
        }
        if hasLastingFile { return .none }
        return shortest.flatMap { $0.seconds > recorded.seconds ? $0 : nil } ?? recorded
    }
}
