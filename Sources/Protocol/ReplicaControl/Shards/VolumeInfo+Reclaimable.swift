package import Model

extension VolumeInfo {
    /// Returns the share of a replica that a vacuum would drop, or move into shards.
    ///
    /// Every thin replica has its own copy of what was appended after `base`. Damaged records stay
    /// there through a vacuum, so the appendix of a damaged replica does not count. Nothing
    /// of a tiered volume with files counts, because a rewrite costs two downloads.
    package func reclaimableShare(on base: Encoding?, hasDamage: Bool) -> Double {
        if base?.kind == .objects, files > 0 { return 0 }
        guard let base, !hasDamage, size > base.baseSize else { return garbageRatio }
        return max(garbageRatio, Double(size - base.baseSize) / Double(size))
    }
}
