import LMDB
import Log
package import Model
import Locks

/// The digest of the live files in one section of a volume's keys; see ``SectionRows``.
package struct SectionDigest: Sendable, Equatable {
    package let keys: ClosedRange<NeedleKey>
    var digest: Digest

    package var sum: UInt64 { digest.sum }
    package var files: UInt64 { digest.files }
}

extension Volume {
    /// Returns the digests of the first `limit` sections that overlap `keys`, without a scan.
    ///
    /// Blocks. Returns `nil` if the index has no valid sections, so that the caller has to add up
    /// ``keyStates(from:through:limit:)``.
    package func sectionDigests(overlapping keys: ClosedRange<NeedleKey>, limit: Int = .max)
        -> [SectionDigest]?
    {
        // Read memory first, so that no entry is missed while a checkpoint moves it to the index.
        let (index, unindexed, isReady) = state.withLock {
            ($0.generation.index, $0.unindexed, $0.tally?.complete != nil && !$0.isClosed)
        }
        guard isReady else { return nil }
        return try? index.environment.read { (transaction) throws(LMDBError) -> [SectionDigest]? in
            guard let all = try SectionRows.all(in: index, transaction) else { return nil }
            var sections = Array(all.filter { $0.keys.overlaps(keys) }.prefix(limit))
            let covered = sections[0].keys.lowerBound...sections[sections.count - 1].keys.upperBound
            let newer = unindexed.entries.filter { covered.contains($0.key) }
            var place = 0
            for (key, entry) in newer.sorted(by: { $0.key < $1.key }) {
                let (stored, damaged) = try index.storedPage(key...key, limit: 1, transaction)
                let old = stored.first?.entry
                guard damaged == nil, entry.summary != nil, old == nil || old?.summary != nil
                else { return nil }
                while sections[place].keys.upperBound < key { place += 1 }
                sections[place].digest =
                    sections[place].digest - Digest(key, old) + Digest(key, entry)
            }
            return sections
        }
    }

    /// Computes the sections again if they are missing, or belong to another checkpoint.
    ///
    /// Blocks, and holds off checkpoints while it reads the whole index. A failure is only logged,
    /// because replicas can be compared without sections.
    func repairSections(isOver: () -> Bool) {
        maintenance.withLock { _ in
            let index = state.withLock { state in
                state.isClosed || state.successor != nil || state.restrictions.isFaulted
                    ? nil : state.generation.index
            }
            guard let index, environment.space.reason == nil else { return }
            do throws(NeedleError) {
                try index.repairSections(isOver: isOver)
            } catch {
                environment.logger.warning("volume \(id): its sections are not saved: \(error)")
            }
        }
    }
}

extension NeedleIndex {
    /// Replaces invalid sections; the caller keeps the index from changing.
    fileprivate func repairSections(isOver: () -> Bool) throws(NeedleError) {
        let isNeeded = try attempt { () throws(LMDBError) in
            try environment.read { transaction throws(LMDBError) in
                guard try volumeDigest(transaction) != nil else { return false }
                return try SectionRows.all(in: self, transaction) == nil
            }
        }
        guard isNeeded else { return }
        var sections: [SectionDigest] = []
        var first = NeedleKey.min
        var digest = Digest()
        var pages = KeyPages()
        while let page = try pages.next(summarizedPage) {
            if isOver() { return }
            for (key, entry) in page {
                digest = digest + Digest(key, entry)
                guard SectionRows.endsSection(key), (first..<NeedleKey.max).contains(key) else {
                    continue
                }
                sections.append(SectionDigest(keys: first...key, digest: digest))
                first = key + 1
                digest = Digest()
            }
        }
        sections.append(SectionDigest(keys: first...NeedleKey.max, digest: digest))
        defer {
            environment.rest()
            markTrusted()
        }
        try attempt { () throws(LMDBError) in
            try environment.write { transaction throws(LMDBError) in
                try SectionRows.store(sections, in: self, transaction)
            }
        }
    }
}
