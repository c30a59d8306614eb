package import Model

/// A change that the mirror or one of its commands asks of a site's leader.
package struct SiteRequest: Sendable {
    package enum Change: Sendable, Hashable {
        /// Enters a new mirror; a standby must have no volumes, unless it `isSeeded`.
        case join(SiteState, maxLag: UInt64, isSeeded: Bool)
        case setMaxLag(UInt64)
        /// Accepts that the partner is, or is about to be, the primary in this generation.
        case yield(UInt64, isPlanned: Bool)
        /// Ends a fence. Unless it `isResolved`, the partner must have had everything.
        case follow(isResolved: Bool)
        case promote(UInt64, isPlanned: Bool)
        case detach
        case createVolume(CatalogEntry)
        case deleteVolume(VolumeID)
        /// Gives up a volume that has no connected replica.
        case forgetVolume(VolumeID)
    }

    package var change: Change
    /// The state that the sender has seen, so that a delayed request has no effect.
    package var expected: SiteState
    package var partnerIDs: UsedIDs
    /// The other site's profile, to be remembered.
    package var partner: SiteProfile?
    /// With a forced promotion, the ``SiteNote/largestKey``.
    package var largestKey: NeedleKey?

    package init(_ change: Change, expecting state: SiteState, partnerIDs: UsedIDs = UsedIDs()) {
        self.change = change
        expected = state
        self.partnerIDs = partnerIDs
    }
}

/// The largest volume id and file key that a site may have given out.
package struct UsedIDs: Sendable, Hashable {
    package var volume: VolumeID
    package var key: NeedleKey

    package init(volume: VolumeID = 0, key: NeedleKey = 0) {
        self.volume = volume
        self.key = key
    }
}
