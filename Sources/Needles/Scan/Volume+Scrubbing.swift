internal import Bytes
public import Model
internal import Platform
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

    /// Checks that the index names a record for every file, and with `isReading` that every byte of those is
    /// what was written.
    ///
    /// Blocks, and reads no faster than compaction may copy. Reads go on, and writes too: what came meanwhile
    /// is left out.
    public func scrub(isReading: Bool) throws(NeedleError) -> ScrubResult {
        let (generation, recent, end, isClosed) = state.withLock { state in
            let recent = state.unindexed
            return (state.generation, recent, state.end, state.isClosed)
        }
        if isClosed { throw .closed(id) }
        let damages = isReading ? try damages(generation.data, upTo: end) : []
        var reader = HeaderReader(data: generation.data, length: end)
        var result = ScrubResult()
        let listed = Set(damagedKeys)
        func check(_ key: NeedleKey, _ entry: IndexEntry) throws(NeedleError) {
            // an entry behind the last record is that of a file that was cut off
            guard !entry.isDeleted, entry.offset < end || entry.offset >= state.withLock({ $0.end })
            else { return }
            result.files += 1
            let header = try reader.header(at: entry.offset)
            guard let header, header.id == key, header.size == entry.size else {
                let found =
                    header.map { "needle \(hex($0.id)) of size \($0.size)" }
                    ?? "the end of the file"
                try verifyRecord(key, entry, in: generation.data)
                return result.add(
                    "volume \(id): needle \(hex(key)) is damaged: expected it with size \(entry.size) "
                        + "at offset \(entry.offset), found \(found)")
            }
            let damage = Volume.damage(at: entry.offset, damages)
            if damage != nil || isReading && listed.contains(key) {
                try verifyRecord(key, entry, in: generation.data)
            }
            guard let damage else { return }
            let file = FileID(volume: id, key: key, cookie: header.cookie)
            result.add(
                "volume \(id): file \(file) is damaged: at offset \(entry.offset) expected a needle, "
                    + "found \(damage)")
        }
        try generation.index.forEach { (key, entry) throws(NeedleError) in
            guard recent[key] == nil else { return }
            if let entry { return try check(key, entry) }
            result.add(
                "volume \(id): the entry of needle \(hex(key)) in the index has a wrong checksum; "
                    + "the next read of that file rebuilds the index")
        }
        for (key, entry) in recent.entries { try check(key, entry) }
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

    private typealias Damage = (range: Range<UInt64>, reason: String)

    /// Reads the whole data file; what is no record, in the order of places.
    private func damages(
        _ data: DataFile, upTo end: UInt64
    ) throws(NeedleError) -> [Damage] {
        var found: [Damage] = []
        var cursor = RecordCursor(data, to: end, of: self)
        var pacer = makePacer()
        let isOver = { [self] in state.withLock { $0.isClosed } }
        while let step = try cursor.next() {
            switch step {
            case .record(let record):
                let cookie = record.header.cookie
                if SealFault.isZeroed(cookie, of: cookie ^ (record.fault?.cookieChange ?? 0)) {
                    found.append((record.offset..<record.end, SealFault.text))
                }
                pacer.pay(Int(clamping: record.length), unless: isOver)
            case .damage(let damage):
                found.append((damage.range, damage.reason))
                data.forgetVerified(in: damage.range)
            }
        }
        return found
    }

    private static func damage(at offset: UInt64, _ damages: [Damage]) -> String? {
        var low = 0
        var high = damages.count
        while low < high {
            let middle = (low + high) / 2
            if damages[middle].range.upperBound <= offset {
                low = middle + 1
            } else {
                high = middle
            }
        }
        guard low < damages.count, damages[low].range.contains(offset) else { return nil }
        return damages[low].reason
    }
}
