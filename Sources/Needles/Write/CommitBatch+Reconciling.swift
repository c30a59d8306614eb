import Model

extension CommitBatch {
    /// The maximum time, in nanoseconds, by which another replica's append time may be ahead of the
    /// local clock.
    ///
    /// A later append time is replaced by the local time, because recovery distrusts records that
    /// are dated far in the future.
    private static let keptTimeLead: UInt64 = 3_600_000_000_000

    /// Stages changes from another replica, skipping the cookie and read-only checks.
    ///
    /// Changes that `areRepairs` store a version again, and so leave no gap in the volume's history.
    mutating func stage(reconciled changes: ArraySlice<ReconciledChange>, areRepairs: Bool = false)
        throws(NeedleError)
    {
        // This is the offset at which the last record for a lost file ends.
        var lostEnd: UInt64?
        for change in changes {
            let old = try existing(change.key, forWriting: true)
            // Avoid cookie 0, because with key 0 the record would look like unused space.
            let oldCookie = old?.cookie.flatMap { $0 == 0 ? nil : $0 } ?? Record.replayedCookie
            switch change {
            case .write(let key, let cookie, let content, let appendTime):
                if key == 0, cookie == 0 { throw .invalid(Volume.zeroIDRefusal) }
                let write = Operation.Write(
                    key: key, cookie: cookie, content: content,
                    checksum: content.checksum ?? content.body.checksum, forceSync: false,
                    condition: nil, completion: { _ in })
                if !areRepairs { try markHistory(.copied) }
                let kept = keptTime(appendTime, of: content)
                _ = try append(write, replacing: old?.entry, time: kept)
                needsCheckpoint = needsCheckpoint || kept != nil
            case .delete(let key):
                guard let old, !old.entry.isDeleted else { continue }
                if !areRepairs { try markHistory(.copied) }
                try appendDelete(key, cookie: oldCookie, of: old.entry)
            case .repeatedDelete(let key):
                guard old?.entry.isDeleted == true else { continue }
                try appendDelete(key, cookie: oldCookie, of: nil)
            case .lost(let key, let fingerprint):
                if !areRepairs { try markHistory(.copied) }
                try appendLost(key, cookie: oldCookie, fingerprint, replacing: old?.entry)
                lostEnd = position
            }
        }
        guard lostEnd == position else { return }
        // The record that stands in for a lost file has a wrong checksum on purpose. Recovery could
        // take it for a torn write at the end of the data file, so a delete without effect follows
        // it.
        let terminator = try Terminator(from: counts.maxKey) { (key) throws(NeedleError) in
            try existing(key)?.entry.isDeleted == false
        }
        try appendDelete(terminator.key, cookie: terminator.cookie, of: nil)
    }

    /// Returns the append time for a file copied from another replica, or `nil` to use the current
    /// time.
    ///
    /// A file with a TTL keeps the other replica's time, `appendTime`, so that it expires on all
    /// replicas together. A jitter of under a millisecond is added, because `weed backup` treats
    /// two data files as identical if they have the same append time at the same offset. The jitter
    /// never crosses into the next second.
    private func keptTime(_ appendTime: UInt64, of content: NeedleContent) -> UInt64? {
        let now = volume.environment.now()
        guard data.version == 3, content.body.length > 0,
            !content.ttl.isNone || !data.superBlock.ttl.isNone, appendTime > 0,
            appendTime <= now + CommitBatch.keptTimeLead
        else { return nil }
        // A prime modulus keeps the jitter varied on clocks with microsecond resolution.
        return appendTime + now % min(999_983, 1_000_000_000 - appendTime % 1_000_000_000)
    }

    /// Appends a record that stands in for a file that no replica can read, and keeps its
    /// fingerprint.
    private mutating func appendLost(
        _ key: NeedleKey, cookie: UInt32, _ fingerprint: UInt64, replacing old: IndexEntry?
    ) throws(NeedleError) {
        let offset = position
        let now = nextTime(volume.environment.now())
        try checkRoom(offset, Volume.recordOverhead)
        let size = Record.encodeLost(
            key: key, cookie: cookie, fingerprint: fingerprint, version: data.version, now: now,
            into: &buffer)
        count(key, old, offset, data.length(size: size), isDelete: false, now)
        let entry = IndexEntry(offset: offset, size: size)
        set(key, StagedNeedle(entry: entry, cookie: cookie), replacing: old, fingerprint, time: now)
        lost[key] = Recovery.DamagedFile(
            cookie: cookie == Record.replayedCookie ? nil : cookie, offset: offset,
            found: Recovery.DamagedFile.lost)
        needsCheckpoint = true
    }
}
