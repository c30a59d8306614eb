import BucketMessages
import Buckets
import Locks
import Model

/// Keeps each bucket's policy, CORS and lifecycle rules, so that requests without a key cannot flood the cluster.
final class SettingsCache: Sendable {
    struct Entry: Sendable {
        var everyone = Identity.nobody
        var cors: CORSRules?
        var lifetimes: [LifecycleRules.Lifetime] = []

        /// Adds the date at which a lifecycle rule removes the object, if one does.
        func announceExpiry(of record: NameRecord, to response: inout S3Response) {
            guard let rule = lifetimes.first(where: { record.name.starts(with: $0.prefix) })
            else { return }
            response.headers.append(rule.header(since: record.modified))
        }
    }

    private struct State {
        var entries: [BucketName: (entry: Entry, readAt: Duration, isRenewing: Bool)] = [:]
        var reads = 0
        var changes = 0

        /// Returns an entry that the caller need not renew.
        func entry(of name: BucketName, now: Duration, lifetime: Duration) -> Entry? {
            guard let known = entries[name], case let age = now - known.readAt,
                (known.isRenewing ? age : age + age) < lifetime
            else { return nil }
            return known.entry
        }
    }

    /// The time within which every gateway obeys a change; one request renews an entry after half of it.
    static let lifetime = Duration.seconds(1)
    /// The header with an object's expiry decides nothing, so its rules may be older.
    static let announcedLifetime = Duration.seconds(60)
    private static let entryLimit = 1024
    private static let readLimit = 1024

    private let state = Mutex(State())

    /// Returns a bucket's settings; an absent bucket has none, so that callers cannot probe for names.
    func entry(of bucket: BucketHandle, now: Duration, lifetime: Duration = lifetime) async throws
        -> Entry
    {
        let name = bucket.name
        let (known, changes) = try state.withLock { state -> (Entry?, Int) in
            if let known = state.entry(of: name, now: now, lifetime: lifetime) { return (known, 0) }
            guard state.reads < Self.readLimit else {
                throw S3Error(.slowDown, "too many requests wait for the settings of buckets")
            }
            state.entries[name]?.isRenewing = true
            state.reads += 1
            return (nil, state.changes)
        }
        if let known { return known }
        defer { state.withLock { $0.reads -= 1 } }
        var entry = Entry()
        do {
            let stored = try await BucketConfiguration(of: bucket)
            entry.cors = try stored[.cors].map(CORSRules.init)
            // Rules that this release cannot read must not keep the bucket's readers out.
            entry.lifetimes = (try? stored[.lifecycle].map(LifecycleRules.init))?.lifetimes ?? []
            if let policy = stored[.policy] {
                entry.everyone = try PublicPolicy.grantee(of: policy, for: name)
            }
        } catch let error as BucketError where error.kind == .noBucket {}
        state.withLock { state in
            if state.entries.count >= Self.entryLimit { state.entries = [:] }
            if state.changes == changes { state.entries[name] = (entry, now, false) }
        }
        return entry
    }

    /// Returns what ``entry(of:now:lifetime:)`` would, if that needs no read.
    func cachedEntry(of name: BucketName, now: Duration, lifetime: Duration) -> Entry? {
        state.withLock { $0.entry(of: name, now: now, lifetime: lifetime) }
    }

    /// Makes this gateway obey its own change at once.
    func forget(_ name: BucketName) {
        state.withLock { state in
            state.entries[name] = nil
            state.changes += 1
        }
    }
}
