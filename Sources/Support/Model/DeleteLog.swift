/// When the deleted files that a replica still stores were deleted, and how many bytes they take.
///
/// Consecutive deletes share a group, which has the time of the last. A delete can therefore seem
/// more recent than it is, but never older. Expired files are not listed, because they cannot be
/// undeleted. Nor are overwritten ones, except in a bucket's names, which can be rewound.
package struct DeleteLog: Sendable, Hashable {
    package struct Group: Sendable, Hashable {
        /// The Unix second of the group's last delete.
        package var second: UInt64
        package var bytes: UInt64
        /// An offset in the data file before which the group has no delete; heartbeats omit it.
        package var offset: UInt64

        package init(second: UInt64, bytes: UInt64, offset: UInt64 = 0) {
            self.second = second
            self.bytes = bytes
            self.offset = offset
        }
    }

    /// The seconds for which servers report a delete, and so the longest delay of a vacuum.
    package static let reportedSeconds: UInt64 = 30 * 86_400
    /// A group takes further deletes until it has the replica's size divided by this number.
    private static let resolution: UInt64 = 64
    /// Any two neighbors exceed that size together, which bounds the number of groups.
    package static let groupLimit = 2 * Int(resolution) + 2
    /// The largest time or size that counts, so that sums cannot overflow.
    private static let numberLimit: UInt64 = 1 << 52

    package private(set) var groups: [Group]
    /// The Unix second through which an automatic job has made the deletes final, or 0.
    package var finalThrough: UInt64 = 0

    package init(_ groups: [Group] = [], finalThrough: UInt64 = 0) {
        self.groups = groups
        self.finalThrough = min(finalThrough, Self.numberLimit)
    }

    /// Notes that files of `bytes` were deleted from a replica of `size` bytes.
    package mutating func add(bytes: UInt64, at second: UInt64, size: UInt64, offset: UInt64 = 0) {
        let group = Group(second: second, bytes: bytes, offset: offset)
        let limit = size / Self.resolution
        if let last = groups.last, last.bytes < limit { return extendLast(by: group) }
        // The groups from when the replica was smaller may fit into one by now.
        let earlier = groups
        groups = []
        for old in earlier {
            if let last = groups.last, last.bytes + old.bytes <= limit {
                extendLast(by: old)
            } else {
                groups.append(old)
            }
        }
        groups.append(group)
    }

    private mutating func extendLast(by group: Group) {
        let last = groups[groups.count - 1]
        groups[groups.count - 1] = Group(
            second: max(last.second, group.second), bytes: last.bytes + group.bytes,
            offset: last.offset)
    }

    /// The bytes of all groups.
    package var bytes: UInt64 { groups.reduce(0) { $0 + $1.bytes } }

    /// Returns the deletes that are less than `seconds` old in the Unix second `now`.
    package func within(_ seconds: UInt64, of now: UInt64) -> DeleteLog {
        DeleteLog(groups.filter { $0.second + seconds > now }, finalThrough: finalThrough)
    }

    /// Returns the deletes from after a Unix second.
    package func after(_ second: UInt64) -> DeleteLog { within(0, of: second) }

    /// Returns the log with each time replaced by the result of `date`.
    package func redated(_ date: (UInt64) -> UInt64) -> DeleteLog {
        DeleteLog(
            groups.map { Group(second: date($0.second), bytes: $0.bytes, offset: $0.offset) },
            finalThrough: finalThrough)
    }

    /// The log as heartbeats carry it, which is without offsets.
    package var reported: DeleteLog { DeleteLog(numbers: numbers, finalThrough: finalThrough) }

    /// The form in indexes and heartbeats: the second and the bytes of each group.
    package var numbers: [UInt64] { groups.flatMap { [$0.second, $0.bytes] } }

    /// Decodes ``numbers``, and cuts whatever exceeds the limits.
    package init(numbers: [UInt64], finalThrough: UInt64 = 0) {
        self.finalThrough = min(finalThrough, Self.numberLimit)
        groups = (0..<numbers.count / 2).suffix(Self.groupLimit).map {
            Group(
                second: min(numbers[2 * $0], Self.numberLimit),
                bytes: min(numbers[2 * $0 + 1], Self.numberLimit))
        }
    }
}
