package import BucketMessages
import Model

/// One change of a name that a member still has on disk.
package struct PastRecord: Sendable {
    /// The raw values are those of `weed bucket history`.
    package enum State: String, Sendable {
        case current
        /// The version was overwritten or deleted, and its chunks are still on disk.
        case restorable
        /// The version's chunks have been vacuumed or lost.
        case lost
        /// The change is a delete, which has no record.
        case deleted
    }

    /// The most changes that ``list(_:in:)`` takes from one member.
    package static let limit = 10_000

    /// When the first member stored the change, in Unix nanoseconds.
    package private(set) var time: UInt64
    package let record: NameRecord?
    package private(set) var state: State

    /// Returns the latest changes of a name that any member has, oldest first.
    package static func list(_ name: [UInt8], in history: BucketHistory) async throws
        -> [PastRecord]
    {
        let object = BucketObject(name, in: history.bucket)
        // A version is known by its tag, and a delete by the tag of what it has deleted.
        var versions: [UInt64: PastRecord] = [:]
        var deletes: [UInt64: UInt64] = [:]
        for member in history.members {
            let entries = try await entries(of: object.key, on: member)
            let records = try await member.pastRecords(
                at: entries.filter { $0.kind == .version }.map(\.offset))
            var previous: NameRecord?
            for entry in entries {
                let record = records[entry.offset].flatMap { $0.name == name ? $0 : nil }
                if let record, entry.time < versions[record.tag]?.time ?? .max {
                    versions[record.tag] = Self(
                        time: entry.time, record: record, state: .restorable)
                } else if entry.kind == .delete, let tag = previous?.tag {
                    deletes[tag] = min(deletes[tag] ?? .max, entry.time)
                }
                previous = record
            }
        }
        let current = try await object.find()?.tag
        let ordered = versions.sorted { ($0.value.time, $0.key) < ($1.value.time, $1.key) }
        let dropped = try await AbsentChunks(
            .dropped,
            of: ordered.compactMap(\.value.record), in: history.bucket)
        let all =
            ordered.map { tag, version in
                var version = version
                if tag == current {
                    version.state = .current
                } else if version.record.map(dropped.affect) == true {
                    version.state = .lost
                }
                return version
            } + deletes.values.map { Self(time: $0, record: nil, state: .deleted) }
        // A member that catches up deletes its last version long after the others have deleted theirs.
        return all.sorted { $0.time < $1.time }.reduce(into: []) { list, version in
            if version.record != nil || list.last?.record != nil { list.append(version) }
        }
    }

    private static func entries(of key: NeedleKey, on member: MemberHistory) async throws
        -> [HistoryPage.Entry]
    {
        var found: [HistoryPage.Entry] = []
        try await member.scan(key...key) { entries in
            found = Array((found + entries.filter { $0.key == key }).suffix(limit))
            return key...key
        }
        return found
    }
}
