package import Model
import Locks

/// The result of checking a volume.
package struct ScrubResult: Sendable, Equatable {
    /// The maximum number of problems that are listed; further ones are only counted.
    static let maximumListedProblems = 100

    /// The number of live files that were checked.
    package var files: UInt64 = 0
    /// Descriptions of the first problems found.
    package var problems: [String] = []
    /// The total number of problems.
    package var problemCount = 0

    mutating func add(_ problem: String) {
        problemCount += 1
        if problems.count < ScrubResult.maximumListedProblems { problems.append(problem) }
    }
}

extension Volume {
    /// The number of verified bytes after which the progress is updated.
    private static let meteredBytes: UInt64 = 4 << 20

    /// The volume's last file, if it failed verification during the index rebuild at startup.
    ///
    /// Recovery treats it as a torn write, although it may have been acknowledged. Writing the file
    /// again clears this property.
    package var damagedLastFile: (id: FileID, reason: String)? {
        guard let last = state.withLock({ $0.damagedLast }) else { return nil }
        return (
            last.file,
            "at offset \(last.offset) expected a needle, found \(last.found); it is the last record "
                + "of volume \(id), whose index was lost, so its upload may not have completed; an "
                + "earlier version, if any, is served instead"
        )
    }

    /// Reads every record, bypassing the page cache, and updates ``damagedKeys``.
    ///
    /// Blocks, and obeys both the maintenance and the compaction rate limit. Files written during
    /// the call are skipped.
    @discardableResult
    package func verifyRecords() throws(NeedleError) -> DamageFindings {
        let meter = meters.verification
        defer { meter.reset() }
        while true {
            var pass = ScrubPass(self, pacer: makePacer())
            meter.reset()
            meter.begin(total: pass.bytesLeft)
            repeat {
                let before = pass.bytesLeft
                if try pass.advance(bytes: Self.meteredBytes) { return pass.findings }
                meter.advance(by: before - pass.bytesLeft)
            } while !pass.isOutdated
        }
    }

    /// Checks every live file in the index against the data file, and returns the problems found.
    ///
    /// With `isReading`, whole records are verified, under the rate limits of ``verifyRecords()``.
    /// Otherwise only the key and size in each record header are checked, without a rate limit.
    ///
    /// Blocks. Reads and writes continue, and files written during the call are skipped.
    package func scrub(isReading: Bool) throws(NeedleError) -> ScrubResult {
        let damagedCount = isReading ? try verifyRecords().count : 0
        let (generation, recent, end, damaged, isClosed) = state.withLock {
            ($0.generation, $0.unindexed, $0.end, $0.damage, $0.isClosed)
        }
        if isClosed { throw .closed(id) }
        var reader = HeaderReader(data: generation.data, length: end)
        var result = ScrubResult()
        func check(_ key: NeedleKey, _ entry: IndexEntry) throws(NeedleError) {
            // Skip files written since this check began, which lie between `end` and the current
            // end. An entry beyond even the current end has lost its record to truncation, so it
            // must be checked.
            guard !entry.isDeleted, entry.offset < end || entry.offset >= state.withLock({ $0.end })
            else { return }
            result.files += 1
            if isReading {
                guard let damage = damaged[key] else { return }
                let name =
                    damage.cookie.map { "file \(FileID(volume: id, key: key, cookie: $0))" }
                    ?? "needle \(hex(key))"
                return result.add(
                    "volume \(id): \(name) is damaged: at offset \(entry.offset) expected a needle, "
                        + "found \(damage.found)")
            }
            let header =
                try generation.data.isInBase(entry)
                ? generation.data.header(key, entry) : reader.header(at: entry.offset)
            guard header?.id != key || header?.size != entry.size else { return }
            let found =
                header.map { "needle \(hex($0.id)) of size \($0.size)" } ?? "the end of the file"
            if case .damaged(let file) = try verdict(key, entry, in: generation.data) {
                noteDamage(key, file, in: generation.data)
            }
            result.add(
                "volume \(id): needle \(hex(key)) is damaged: expected it with size \(entry.size) "
                    + "at offset \(entry.offset), found \(found)")
        }
        try generation.index.forEach { (key, entry) throws(NeedleError) in
            guard recent[key] == nil else { return }
            if let entry { return try check(key, entry) }
            result.add(
                "volume \(id): the entry of needle \(hex(key)) in the index has a wrong checksum; "
                    + "the next read of that file rebuilds the index")
        }
        for (key, entry) in recent.entries { try check(key, entry) }
        if damaged.isTruncated {
            result.problemCount = max(result.problemCount, damagedCount)
        }
        if let last = damagedLastFile {
            result.add("volume \(id): file \(last.id) is damaged: \(last.reason)")
        }
        if lostBytes > 0 {
            result.add(
                "volume \(id): \(lostBytes) bytes of its data file were lost; files that were stored, "
                    + "overwritten or deleted there may be missing or outdated")
        }
        return result
    }
}

extension Volume {
    /// Adds the checks that a scrub has computed to the index of `data`; blocks.
    ///
    /// The next scrub computes them again, so a full disk or a failure only postpones them.
    func storeChecks(_ entries: [KeyedEntry], of data: DataFile) {
        guard !entries.isEmpty, !isLowOnSpace else { return }
        maintenance.withLock { _ in
            let generation = state.withLock {
                $0.isClosed || $0.restrictions.againstReconciling != nil ? nil : $0.generation
            }
            guard let generation, generation.data === data else { return }
            try? generation.index.storeChecks(of: entries.sorted { $0.key < $1.key })
            // Such an index also lacks the copy of the superblock, which the next checkpoint adds.
            state.withLock { $0.hasUnsavedChange = true }
            changeSignal.raise()
        }
    }
}
