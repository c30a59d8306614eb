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

    /// The stored form: five numbers, followed by the words of the state.
    var words: [UInt64] {
        [syncedAt, baselineAt, promotedAt, isPlanned ? 1 : 0, maxLagSeconds] + state.words
    }

    /// Decodes the result of ``words``, and returns `nil` if it is malformed.
    init?(words: [UInt64]) {
        guard words.count >= 5, let state = SiteState(words: Array(words[5...])) else { return nil }
        let plannedFlag = words[3]
        guard plannedFlag < 2 else { return nil }
        self.state = state
        syncedAt = words[0]
        baselineAt = words[1]
        promotedAt = words[2]
        isPlanned = plannedFlag == 1
        maxLagSeconds = words[4]
    }
}
