import BucketMessages
import Model

/// How far back a bucket can be rewound without a loss, by its names and by its data.
package struct RewindReach: Sendable {
    /// The earliest Unix nanosecond from which on a rewind finds every version.
    package private(set) var earliest: UInt64
    /// Whether that is the time at which the bucket was created.
    package private(set) var isSinceCreation = false

    /// Reads the bucket's history, which takes about as long as a rewind's plan.
    package init(of bucket: BucketHandle) async throws {
        try await self.init(BucketHistory(of: bucket))
    }

    package init(_ history: BucketHistory) async throws {
        earliest = max(history.created, history.knownSince)
        var table = KeyTable<UInt64>(RecordKey.objects, limit: history.limits.names)
        // A member that has never been behind has every version.
        let complete = history.members.filter { $0.gaps.isEmpty && !$0.hasDamage }.prefix(1)
        repeat {
            for member in complete.isEmpty ? history.members : Array(complete) {
                table.rows = [:]
                try await member.scan(table.keys) { entries in
                    let ended = Self.endedVersions(entries, &table).filter { $0.end > earliest }
                    try await noteLosses(among: ended, of: member, in: history.bucket)
                    return table.trim()
                }
            }
        } while table.advance()
        isSinceCreation = earliest == history.created
        earliest = min(earliest, history.now)
    }

    /// Returns the versions that these changes replace; the table has the offset of each present one.
    private static func endedVersions(
        _ entries: [HistoryPage.Entry], _ table: inout KeyTable<UInt64>
    ) -> [(offset: UInt64, end: UInt64)] {
        entries.compactMap { entry in
            guard [.version, .damagedVersion, .delete].contains(entry.kind),
                table.keys.contains(entry.key)
            else { return nil }
            let new = entry.kind == .delete ? nil : entry.offset
            return exchange(&table.rows[entry.key], with: new).map { ($0, entry.time) }
        }
    }

    private mutating func noteLosses(
        among versions: [(offset: UInt64, end: UInt64)], of member: MemberHistory,
        in bucket: BucketHandle
    ) async throws {
        for batch in versions.batches(of: BucketHistory.batch) {
            let records = try await member.pastRecords(at: batch.map(\.offset))
            let dropped = try await AbsentChunks(
                .dropped,
                of: batch.lazy.compactMap { records[$0.offset] }, in: bucket)
            for version in batch where records[version.offset].map(dropped.affect) != false {
                earliest = max(earliest, version.end)
            }
        }
    }
}
