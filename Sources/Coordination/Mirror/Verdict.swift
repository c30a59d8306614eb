import Model
import ReplicaControl

/// Decides whether the primary's state of a key may replace a file on the standby.
///
/// After a compaction, a deleted file looks like one that a restored disk has lost. So the standby
/// destroys a file only on evidence that a client has changed it since.
enum Verdict {
    case equal
    /// The sites differ only in a file that has expired.
    case expired
    case replace
    case disputed

    /// How far the times of two sites' records may be off.
    static let tolerance = Duration.seconds(5)

    /// `trustedAt` is a time at which the standby had nothing that the primary's history lacked.
    init(_ key: NeedleKey, standby: KeyStates, primary: KeyStates, trustedAt: Duration?) {
        guard let old = standby[key], !old.isDeleted else {
            self = primary[key]?.content == nil ? .equal : .replace
            return
        }
        if old.content == primary[key]?.content {
            self = old.isDamaged ? .replace : .equal
        } else if primary.hasExpired(old) {
            self = primary.file(key) == nil ? .expired : .replace
        } else if let trustedAt, let since = primary.currentSince, since < trustedAt {
            self = .replace
        } else if let new = primary[key],
            old.isUnidentified || Verdict.follows(new, primary, old, standby)
        {
            self = .replace
        } else {
            self = .disputed
        }
    }

    private static func follows(
        _ new: PeerReadReply.Key, _ primary: KeyStates, _ old: PeerReadReply.Key,
        _ standby: KeyStates
    ) -> Bool {
        // Restored masters assign a key again, to a file with another cookie.
        guard new.cookie.map({ $0 == old.cookie }) ?? new.isDeleted,
            let time = primary.time(of: new)
        else { return false }
        // The copy of a file with a TTL has the time of its original, unless that lay in the standby's future.
        if old.lastSecond > 0,
            .nanoseconds(new.appendTime) + tolerance <= .nanoseconds(old.appendTime)
        {
            return false
        }
        // A time that such a copy has kept can still lie a little in the future of a slow standby.
        guard let copiedAt = standby.time(of: old) else {
            return old.lastSecond > 0 && old.appendTime > 0
        }
        return time + tolerance > copiedAt
    }
}

extension PeerReadReply.Key {
    /// Whether the record was already unreadable when its fingerprint was to be computed.
    fileprivate var isUnidentified: Bool { isDamaged && fingerprint == .max }
}
