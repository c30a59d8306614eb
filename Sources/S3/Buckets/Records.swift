import BucketMessages
import Bytes
import Model

/// Reads and changes the records in a bucket's names volume.
///
/// A read asks one *member*, which is a current replica. A change succeeds only once all members have it.
struct Records {
    typealias Page = [(key: NeedleKey, record: NameRecord)]

    /// How often the age of a delete is asked for, while the call takes too long to place it.
    private static let ageAttempts = 3

    let bucket: BucketHandle

    /// Reads a record that all members have, although its change may not have been acknowledged yet.
    func read(_ key: NeedleKey) async throws -> NameRecord? {
        try await bucket.call(.read(key)).records.first
    }

    /// Returns whether a key's last change is a delete that came after a monotonic time.
    func wasDeleted(_ key: NeedleKey, after time: Duration) async throws -> Bool {
        for _ in 0..<Self.ageAttempts {
            let sent = bucket.environment.now
            var ages = try await bucket.call(
                .scanDeleted(key...key, prefix: [], since: 0), anticipates: true
            ).bytes
            guard let age = ages.readInteger(as: UInt64.self).map({ Duration.nanoseconds($0) }),
                age < bucket.environment.now - time
            else { return false }
            // The server has measured the age at some time of the call, so a slow one decides nothing.
            if age < sent - time { return true }
        }
        return false
    }

    /// Replaces exactly `old`, or returns `false` and leaves the record as it is.
    ///
    /// Swapping a record with itself changes nothing, but proves that all members have it.
    @discardableResult
    func swap(_ key: NeedleKey, from old: NameRecord?, to new: NameRecord?) async throws -> Bool {
        try await attempt(key, from: old, to: new, anticipates: false).isSwapped
    }

    /// Tries a swap; a refused one that `anticipates` may return the record that is in its way.
    private func attempt(
        _ key: NeedleKey, from old: NameRecord?, to new: NameRecord?, anticipates: Bool
    ) async throws -> (isSwapped: Bool, present: NameRecord?) {
        if let new, new.tag != old?.tag {
            assert(RecordKey.admits(new.kind, at: key), "a scan in key order meets parts first")
            assert(new.kind != .openUpload || old == nil, "an upload never opens again")
        }
        guard (new?.ownedChunks.count ?? 0) <= NameRecord.extentLimit else {
            throw BucketError(.tooLarge, "the data is in too many pieces: begin a new upload")
        }
        do {
            let present = try await bucket.call(
                .change(key, expected: old?.tag, new: new), anticipates: anticipates
            ).records.first
            return (present == nil, present)
        } catch {
            // The gateway that sealed the bucket may have died, so this one finishes its work.
            if error.kind == .sealed, try await finishDeletion() { throw bucket.absence }
            guard error.kind == .conflict || error.kind == .sealed else { throw error }
            return (false, nil)
        }
    }

    /// Finishes a deletion for a change that its seal has refused, and returns whether the bucket is gone.
    private func finishDeletion() async throws -> Bool {
        do {
            return try await BucketLife(bucket).finishDeletion()
        } catch  where BucketError.mayHaveChangedName(error) {
            // Only the seal's outcome is unknown, and not that of the refused change.
            throw BucketError(.unavailable, "\(error)")
        }
    }

    /// Returns whether a swap with an unknown outcome has now replaced exactly `old` on all members.
    ///
    /// The tag of `new` must be this request's alone. A tag never returns once it has been replaced, so
    /// a swap of an existing record can be repeated: at most one attempt finds it. A creation cannot,
    /// because the name is also absent after another client has deleted the new record and its chunks.
    private func settle(_ key: NeedleKey, from old: NameRecord?, to new: NameRecord?) async throws
        -> Bool
    {
        if old != nil, try await swap(key, from: old, to: new) { return true }
        guard let new, try await read(key)?.tag == new.tag else { return false }
        return try await swap(key, from: new, to: new)
    }

    /// Replaces a record, last `seen` as given, by what `decide` makes of it, and returns that.
    ///
    /// What was read may still be undone. So even if `decide` throws, or changes nothing, all members
    /// confirm the record before the client hears of it.
    @discardableResult
    func update(
        _ key: NeedleKey, seen: NameRecord?,
        _ decide: (NameRecord?) async throws -> NameRecord?
    )
        async throws -> NameRecord?
    {
        var retries = Retries(bucket.environment)
        var old = seen
        var isUnread = bucket.isGuess
        while true {
            let verdict: Result<NameRecord?, any Error>
            do { verdict = .success(try await decide(old)) } catch { verdict = .failure(error) }
            let new = if case .success(let new) = verdict { new } else { old }
            let outcome: (isSwapped: Bool, present: NameRecord?)
            do {
                outcome = try await attempt(
                    key, from: old, to: new, anticipates: exchange(&isUnread, with: false))
            } catch  where BucketError.mayHaveChangedName(error) {
                // No later failure says anything about the first attempt, whose outcome stays unknown.
                guard (try? await settle(key, from: old, to: new)) == true else { throw error }
                outcome = (true, nil)
            }
            if outcome.isSwapped { return try verdict.get() }
            old = outcome.present
            guard old == nil else { continue }
            try await retries.pause(
                after: BucketError(.unavailable, "too many requests change this name"))
            old = try await read(key)
        }
    }

    /// Visits one member's records in key order, until `visit` returns `false`.
    func scan(_ keys: ClosedRange<NeedleKey>, _ visit: (Page) async throws -> Bool) async throws {
        var next = Optional(keys.lowerBound)
        while let first = next {
            let reply = try await bucket.call(.scan(first...keys.upperBound))
            next = try await visit(reply.page) ? reply.next : nil
        }
    }

    /// Like ``scan(_:_:)``, but a page has every version that any member has, and that may so prevail.
    func scanAllMembers(
        _ keys: ClosedRange<NeedleKey>,
        by scan: (ClosedRange<NeedleKey>) -> HostRequest.Operation = { .scan($0) },
        _ visit: (Page) async throws -> Bool
    )
        async throws
    {
        var next = Optional(keys.lowerBound)
        while let first = next {
            let replies = try await askAllMembers(scan(first...keys.upperBound))
            next = replies.compactMap(\.next).min()
            var page = replies[0].page
            let tags = replies[0].records.map(\.tag)
            for reply in replies.dropFirst() where reply.records.map(\.tag) != tags {
                let known = Set(page.map(\.record.tag))
                page += reply.page.filter { !known.contains($0.record.tag) }
                page.sort { $0.key < $1.key }
            }
            // The members' pages end at different keys, and the rest comes with the next round.
            if let next { page.removeAll { $0.key >= next } }
            guard try await visit(page) else { return }
        }
    }

    /// Visits the keys of the records that no member can read.
    func scanLost(_ visit: (NeedleKey) async throws -> Void) async throws {
        var next = NeedleKey?(0)
        while let first = next {
            let replies = try await askAllMembers(.scanDamaged(first...NeedleKey.max))
            next = replies.compactMap(\.next).min()
            for key in replies[0].keys where replies.allSatisfy({ $0.keys.contains(key) }) {
                try await visit(key)
            }
        }
    }

    /// Returns the replies of all members of one epoch.
    ///
    /// If the epoch changed between two replies, a replica that was not asked could have a change.
    private func askAllMembers(_ scan: HostRequest.Operation) async throws -> [HostReply] {
        var retries = Retries(bucket.environment)
        while true {
            var replies = [try await bucket.call(scan)]
            var failure = BucketError(
                .unavailable, "volume \(bucket.id) takes no changes: see `weed status`")
            do throws(BucketError) {
                for peer in replies[0].peers {
                    replies.append(try await bucket.send(scan, in: bucket.id, to: peer))
                }
                if replies.allSatisfy({ $0.epoch != nil && $0.epoch == replies[0].epoch }) {
                    return replies
                }
            } catch {
                failure = error
            }
            try await retries.pause(after: failure)
        }
    }
}

extension HostReply {
    fileprivate var page: Records.Page { zip(keys, records).map { ($0, $1) } }
}

extension BucketHandle {
    var records: Records { Records(bucket: self) }
}
