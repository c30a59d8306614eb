import BucketMessages
import Model

/// One member's data file of a names volume, and the times for which that tells the truth.
///
/// All times are the member's, in Unix nanoseconds.
struct MemberHistory: Sendable {
    /// How far a record may be ahead of its server's clock, which is the tolerance of all clocks.
    private static let toleratedLead: UInt64 = 5_000_000_000

    private let bucket: BucketHandle
    private let server: String
    private let pageBytes: UInt64
    private var file: UInt64?
    /// What the member's clock showed when the reading of the history began.
    private(set) var now: UInt64 = 0
    /// The time after which the member's changes are younger than the reading of the history.
    private(set) var present: UInt64 = 0
    /// The time of the descriptor, which is the first record of a bucket.
    private(set) var created: UInt64?
    /// The time before which a vacuum may have dropped changes.
    private(set) var beginning = UInt64.max
    /// The times at which the member was behind, or which its clock has spoiled.
    private(set) var gaps: [Range<UInt64>] = []
    private(set) var hasDamage = false

    /// Reads the whole file once; `began` is the monotonic time to which ``now`` and ``present`` refer.
    init(of bucket: BucketHandle, on server: String, pageBytes: UInt64, began: Duration)
        async throws(BucketError)
    {
        self.bucket = bucket
        self.server = server
        self.pageBytes = pageBytes
        var query = HistoryQuery(keys: RecordKey.descriptor...RecordKey.descriptor)
        var gapStart: UInt64?
        while true {
            let sent = bucket.environment.now
            let page = try await page(query, patience: .zero)
            if file == nil {
                // The member has read its clock between the request and the response.
                func clock(ifReadAt time: Duration) -> UInt64 {
                    page.now - min(page.now, UInt64((time - began) / .microseconds(1)) * 1000)
                }
                now = clock(ifReadAt: bucket.environment.now)
                // Append times only grow, so the newest one is a limit whatever the clock shows.
                present = page.lastChange
                if present <= page.now { present = min(present, clock(ifReadAt: sent)) }
                file = page.file
            }
            beginning = min(beginning, page.completeSince)
            for entry in page.entries {
                switch entry.kind {
                case .version: created = created ?? entry.time
                case .delete: break
                case .damagedVersion, .damage: hasDamage = true
                case .gapBegins: gapStart = min(gapStart ?? .max, entry.time)
                case .gapEnds: if let start = gapStart.take() { addGap(start, entry.time) }
                case .complete: beginning = min(beginning, entry.time)
                }
            }
            guard let next = page.next else {
                if let gapStart { addGap(gapStart, page.lastChange) }
                // A clock that was ahead has dated an unknown number of changes too late.
                if page.lastChange > page.now + Self.toleratedLead { addGap(0, page.lastChange) }
                return
            }
            query.offset = next
        }
    }

    private mutating func addGap(_ start: UInt64, _ end: UInt64) {
        if start < end { gaps.append(start..<end) }
    }

    mutating func forgetGaps() { gaps = [] }

    func covers(_ time: UInt64) -> Bool {
        time >= beginning && !gaps.contains { $0.contains(time) }
    }

    /// Visits the changes of some keys page by page, oldest first; `visit` returns the keys that it still wants.
    func scan(
        _ keys: ClosedRange<NeedleKey>, prefix: [UInt8] = [],
        _ visit: ([HistoryPage.Entry]) async throws -> ClosedRange<NeedleKey>
    ) async throws {
        var query = HistoryQuery(keys: keys, prefix: prefix)
        while true {
            let page = try await page(query)
            query.keys = try await visit(page.entries)
            guard let next = page.next else { return }
            query.offset = next
        }
    }

    /// Returns the records at these offsets, except for damaged ones.
    func pastRecords(at offsets: [UInt64]) async throws -> [UInt64: NameRecord] {
        var found = [UInt64: NameRecord](minimumCapacity: offsets.count)
        var rest = offsets[...]
        while !rest.isEmpty {
            let asked = Array(rest.prefix(BucketHistory.batch))
            let reply = try await send(.readPast(at: asked, file: file ?? 0))
            for (offset, record) in zip(reply.keys, reply.records) { found[offset] = record }
            rest = rest.dropFirst(max(1, reply.next.map(Int.init(clamping:)) ?? asked.count))
        }
        return found
    }

    private func page(_ query: HistoryQuery, patience: Duration = .seconds(20))
        async throws(BucketError) -> HistoryPage
    {
        var query = query
        query.file = file
        query.byteLimit = pageBytes
        return try HistoryPage(decoding: await send(.scanHistory(query), patience: patience).bytes)
    }

    private func send(_ operation: HostRequest.Operation, patience: Duration = .seconds(20))
        async throws(BucketError) -> HostReply
    {
        var retries = Retries(bucket.environment, within: patience)
        while true {
            do {
                return try await bucket.send(operation, in: bucket.id, to: server, hasOthers: true)
            } catch {
                let failure = BucketError(error.kind, "\(server): \(error)")
                guard error.kind == .unavailable else { throw failure }
                try await retries.pause(after: failure)
            }
        }
    }
}
