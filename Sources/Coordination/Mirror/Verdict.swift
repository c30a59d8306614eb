import BucketMessages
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
    /// The standby takes the primary's file, or its delete.
    case replace
    /// The standby keeps its file, because the primary may have lost it; an operator must decide.
    case disputed

    /// How far the times of two sites' records may be off.
    static let tolerance = Duration.seconds(5)

    /// Judges one key.
    ///
    /// `trustedAt` is a time at which all of the standby's files came from the primary. A primary
    /// that has been current since before then cannot have lost any of them, so even a missing file
    /// is a delete.
    init(_ key: NeedleKey, standby: KeyStates, primary: KeyStates, trustedAt: Duration?) {
        guard let old = standby[key], !old.isDeleted else {
            self = primary[key]?.content == nil ? .equal : .replace
            return
        }
        if old.content == primary[key]?.content {
            self = old.isDamaged ? .replace : .equal
        } else if primary.hasExpired(old) {
            self = primary.file(key) == nil ? .expired : .replace
        } else if key == RecordKey.sweep, old.cookie == RecordKey.cookie {
            // A restore leaves this record of a bucket's checks, which holds nothing of a client.
            self = .replace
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

    /// Returns whether the primary's record `new` is a later change to the same file as the
    /// standby's `old`.
    private static func follows(
        _ new: PeerReadReply.Key, _ primary: KeyStates, _ old: PeerReadReply.Key,
        _ standby: KeyStates
    ) -> Bool {
        // Restored masters may assign a key again, so a record with another cookie is another file.
        // A record whose cookie is unknown counts only if it is a delete.
        guard new.cookie.map({ $0 == old.cookie }) ?? new.isDeleted,
            let time = primary.time(of: new)
        else { return false }
        // A file has a TTL if `lastSecond` is above 0. Its copy keeps the append time of the
        // original, so the two times can be compared directly. The exception is an original that
        // was dated more than an hour ahead of the standby's clock.
        if old.lastSecond > 0,
            .nanoseconds(new.appendTime) + tolerance <= .nanoseconds(old.appendTime)
        {
            return false
        }
        // `time(of:)` is `nil` for a time that is missing, or more than a second ahead of the
        // site's clock. A kept time can be that far ahead on a slow standby. It has passed the
        // direct comparison above, so `new` counts as later.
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
