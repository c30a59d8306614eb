public import Model
internal import Synchronization

/// What a check of a volume found.
public struct ScrubResult: Sendable, Equatable {
    /// Damage that is told one by one; of more only the number.
    static let toldProblems = 100

    /// Files that were looked at; deleted ones are none.
    public var files: UInt64 = 0
    /// What is damaged, each with the volume and the file.
    public var problems: [String] = []
    /// How much is damaged in all.
    public var problemCount = 0

    mutating func add(_ problem: String) {
        problemCount += 1
        if problems.count < ScrubResult.toldProblems { problems.append(problem) }
    }
}

extension Volume {
    /// The last file of the volume, if it did not verify when the index was built at this start, and has not
    /// been written again.
    ///
    /// It is put aside like an unfinished write, but may have been acknowledged.
    public var damagedLastFile: (id: FileID, reason: String)? {
        guard let last = state.withLock({ $0.damagedLast }) else { return nil }
        return (
            last.file,
            "at offset \(last.offset) expected a needle, found \(last.found); it is the last record "
                + "of volume \(id), whose index was lost, so its upload may not have completed; an "
                + "earlier version, if any, is served instead"
        )
    }

    /// Reads every record from the disk, past the page cache, and updates ``damagedKeys``.
    ///
    /// Blocks, at the pace of maintenance. Files that are written meanwhile are left out.
    package func verifyRecords() throws(NeedleError) { _ = try countDamagedFiles() }

    /// ``verifyRecords()``; returns how many files are damaged, which may be more than are listed.
    func countDamagedFiles() throws(NeedleError) -> Int {
        var pass = ScrubPass(self, pacer: makePacer())
        while try !pass.advance(bytes: RecordCursor.bytesPerBatch) {
            if pass.isOutdated { pass = ScrubPass(self, pacer: makePacer()) }
        }
        return pass.damagedFiles
    }

    /// Checks that the index names a record for every file, and with `isReading` that every byte of those is
    /// what was written.
    ///
    /// Blocks, and reads no faster than compaction may copy. Reads go on, and writes too: what came meanwhile
    /// is left out.
    public func scrub(isReading: Bool) throws(NeedleError) -> ScrubResult {
        let damagedCount = isReading ? try countDamagedFiles() : 0
        let (generation, recent, end, damaged, isClosed) = state.withLock {
            ($0.generation, $0.unindexed, $0.end, $0.damagedFiles, $0.isClosed)
        }
        if isClosed { throw .closed(id) }
        var reader = HeaderReader(data: generation.data, length: end)
        var result = ScrubResult()
        func check(_ key: NeedleKey, _ entry: IndexEntry) throws(NeedleError) {
            // an entry behind the last record is that of a file that was cut off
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
            let header = try reader.header(at: entry.offset)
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
        if damaged.count >= Volume.listedDamagedFiles {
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
