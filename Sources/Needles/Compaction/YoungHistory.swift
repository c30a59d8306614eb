import Model
import Platform

/// The part of a names volume's history that a compaction keeps, so that it can still be rewound.
///
/// The copy has each name as it was at ``start``, a ``HistoryMark`` with that time, and then all
/// later records in their order.
struct YoungHistory {
    /// The number of earlier versions that are in memory at a time.
    private static let versionLimit = 1 << 20

    /// The offset of the first record that is young.
    private(set) var start: UInt64
    private let data: DataFile
    private let end: UInt64
    /// The latest append time before ``start``.
    private var latest: UInt64 = 0
    /// Where the records at ``start`` come from.
    private var origin = HistoryMark.witnessed

    /// Reads a data file up to `end`.
    ///
    /// Returns `nil` if it cannot tell its history, because damage may hide a change, or because it
    /// does not say when it was compacted.
    init?(of data: DataFile, to end: UInt64, _ young: YoungDeletes, volume: Volume)
        throws(NeedleError)
    {
        self.data = data
        self.end = end
        start = end
        var isComplete = data.superBlock.revision == 0
        var followsUndated = false
        var cursor = RecordCursor(data, to: end, of: volume)
        do throws(NeedleError) {
            while let step = try cursor.next() {
                guard let record = Self.change(step) else {
                    guard start == end, try hasKnownKey(step) else { return nil }
                    followsUndated = true
                    continue
                }
                guard start == end else { continue }
                // The history can begin only after a change whose time is lost.
                if !exchange(&followsUndated, with: false), isComplete, young.includes(record) {
                    start = record.offset
                    continue
                }
                let isMark = record.header.id == HistoryMark.key
                switch isMark ? HistoryMark(rawValue: record.header.cookie) : nil {
                case .complete?: isComplete = true
                case let mark?: origin = mark
                case nil: break
                }
                if isComplete { latest = max(latest, record.appendedAt) }
            }
        } catch .io {
            // A bad sector among the garbage must not keep the volume from its vacuum.
            return nil
        }
        guard isComplete, !followsUndated else { return nil }
    }

    /// Returns whether a damaged step is certainly a change of the name that it shows.
    private func hasKnownKey(_ step: RecordCursor.Step) throws(NeedleError) -> Bool {
        guard step.indexed?.header.id != HistoryMark.key else { return false }
        switch step {
        case .damage(let damage): return damage.confirmedRecord != nil
        case .record(let record):
            guard record.doubt == .metadata else { return false }
            if Record.padding(size: record.header.size, version: data.version) >= 4 { return true }
            return try !data.mayHaveChangedKey(record)
        }
    }

    /// Returns the change that a step stands for, or `nil` if its key or time is in doubt.
    private static func change(_ step: RecordCursor.Step) -> ScannedRecord? {
        switch step {
        case .record(let record): return record.doubt == nil ? record : nil
        case .damage(let damage):
            guard let frame = damage.record?.verifiedFrame, var record = step.indexed else {
                return nil
            }
            record.appendedAt = frame.appendedAt
            return record
        }
    }

    /// Copies the version that each name had at ``start``, unless the copier has the name already.
    func copyReplacedVersions(
        with copier: inout CompactionCopier,
        checkAbort: () throws(NeedleError) -> Void
    ) throws(NeedleError) {
        var first = NeedleKey?.some(0)
        while let low = first {
            var high = NeedleKey.max
            var versions: [NeedleKey: IndexEntry] = [:]
            var cursor = RecordCursor(data, to: start)
            while let step = try cursor.next() {
                try checkAbort()
                guard let record = step.indexed, case let key = record.header.id,
                    (low...high).contains(key), try copier.builder.entry(key) == nil
                else { continue }
                copier.pay(record.length)
                let entry = IndexEntry(
                    offset: record.offset, size: record.header.size,
                    check: record.doubt == nil ? record.check : record.check.spoiled)
                versions[key] = record.isDelete ? nil : entry
                guard versions.count > Self.versionLimit else { continue }
                high = versions.keys.sorted()[Self.versionLimit / 2]
                versions = versions.filter { [high] in $0.key <= high }
            }
            for (key, entry) in versions.ascending {
                try checkAbort()
                // The stand-in for a damaged version must precede the history too.
                try copier.copyLive(key, entry, now: latest / 1_000_000_000)
            }
            first = high < .max ? high + 1 : nil
        }
    }

    /// Marks where the history begins, and copies the records from there on.
    func replay(
        with copier: inout CompactionCopier, now: UInt64,
        checkAbort: () throws(NeedleError) -> Void
    ) throws(NeedleError) {
        copier.keepsMarks = true
        try copier.append(.complete, at: HistoryMark.time(after: latest))
        if origin != .witnessed { try copier.append(origin, at: HistoryMark.time(after: latest)) }
        var cursor = RecordCursor(data, from: start, to: end)
        while let step = try cursor.next() {
            try checkAbort()
            if case .damage(let damage) = step, let header = damage.record?.verifiedFrame?.header {
                let entry = IndexEntry(offset: damage.range.lowerBound, size: header.size)
                try copier.copyLive(header.id, entry, now: now)
            } else {
                let record = try step.verifiedRecord(in: data.volume)
                try copier.copyAppended(record, loaded: cursor.bytes(of: record))
                copier.pay(record.length)
            }
        }
    }
}
