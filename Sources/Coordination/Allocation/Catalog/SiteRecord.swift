package import ReplicaControl

/// The catalog's record of the cluster's role in a mirror.
///
/// Times are Unix microseconds by the clocks of this cluster's leaders, and 0 if they are unknown.
package struct SiteRecord: Sendable, Hashable {
    package var state = SiteState()
    /// The standby has every change that was acknowledged before this time.
    package var syncedAt: UInt64 = 0
    /// When the site became a standby with no changes of its own, by joining empty or after
    /// `weed mirror resolve`.
    package var baselineAt: UInt64 = 0
    /// When the site stopped being the standby.
    package var promotedAt: UInt64 = 0
    /// Whether the last promotion or fence was part of a switchover.
    package var isPlanned = false
    /// The lag above which status reports the standby as behind.
    package var maxLagSeconds = MirrorStatus.defaultMaxLagSeconds

    package init() {}

    /// Whether the site was promoted by force, and the other has not been its current standby since.
    package var awaitsResolution: Bool {
        state.role == .primary && !isPlanned && syncedAt < promotedAt
    }
}
