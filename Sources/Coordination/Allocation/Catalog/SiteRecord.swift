package import ReplicaControl

/// The catalog's record of the cluster's part in a mirror.
///
/// Times are Unix microseconds on this cluster's leaders, and 0 if they are unknown.
package struct SiteRecord: Sendable, Hashable {
    package var state = SiteState()
    /// The standby has every change that was acknowledged before this time.
    package var syncedAt: UInt64 = 0
    /// When the site was empty or resolved, and so had nothing that its partner's history lacked.
    package var baselineAt: UInt64 = 0
    /// When the site stopped being the standby.
    package var promotedAt: UInt64 = 0
    /// Whether the last promotion or fence was part of a switchover.
    package var isPlanned = false
    package var maxLagSeconds = MirrorStatus.defaultMaxLagSeconds

    package init() {}

    var words: [UInt64] {
        [syncedAt, baselineAt, promotedAt, isPlanned ? 1 : 0, maxLagSeconds] + state.words
    }

    init?(words: [UInt64]) {
        guard words.count >= 5, words[3] < 2, let state = SiteState(words: Array(words[5...]))
        else { return nil }
        self.state = state
        syncedAt = words[0]
        baselineAt = words[1]
        promotedAt = words[2]
        isPlanned = words[3] == 1
        maxLagSeconds = words[4]
    }
}
