import Allocation
package import Model
package import ReplicaControl

/// Decides whether a healthy volume takes new files; assigns, growth and encoding all ask this
/// type.
///
/// A volume that is *closed* gets no more assigns, but ids that were assigned, and overwrites,
/// still work. Its *window* is the time after its first file for which it stays open.
/// `docs/internals/space.md` gives the reasons.
package struct Intake {
    /// Why a volume is closed, from the least to the most compelling reason.
    package enum Closure: Sendable, Hashable, Comparable {
        /// The first file is so old that later files would delay its expiry, or its rule's next
        /// step.
        case aged
        case full
        /// The disk of a member is nearly full.
        case lowOnSpace
    }

    /// The window is the TTL, or the age of the rule's next step, divided by this number.
    ///
    /// Files that have expired or wait for their step then take a fifth of the space that the
    /// others do.
    private static let windowDivisor: UInt64 = 5
    /// A volume is *small* below its size limit divided by this number.
    private static let smallDivisor: UInt64 = 16
    /// The window of a small volume in seconds, so that a slow collection gains only four volumes a
    /// year.
    private static let smallWindow: UInt64 = 92 * 86_400
    /// The files per second that justify an open volume.
    private static let busyRate = 500.0
    /// The share of its size limit from which a volume ``isNearlyFull``.
    static let nearlyFullShare = 0.9

    /// The size of the largest member, and the size at which the volume is full.
    package let size, sizeLimit: UInt64
    /// Why the volume is closed, or `nil` if it is open.
    package private(set) var closure: Closure?
    /// The Unix second in which the volume closes by its age, unless it grows.
    package private(set) var closesAt: UInt64?
    /// How many open volumes the uploads to this one would keep busy.
    ///
    /// Each quarter of its size limit counts as one, or each 500 files per second if that gives
    /// more.
    package private(set) var demand = 0.0

    /// Judges a volume by its size alone.
    package init(_ set: ReplicaSet, in map: borrowing some ClusterMap) {
        size = set.members.reduce(0) { max($0, $1.info.size) }
        var limit = map.volumeSizeLimit
        for member in set.members {
            limit = min(
                limit, map.volumeSizeLimit(on: member.server.key, diskType: member.diskType))
        }
        // A bucket has only one names volume, which must therefore never count as full.
        sizeLimit = set.kind.hasSizeLimit ? limit : max(limit, 2 * min(size, 1 << 62))
        closure = isFull ? .full : nil
    }

    /// Judges a volume at the Unix second `now`; `history` is that of all its replicas together.
    package init(
        _ set: ReplicaSet, in map: borrowing some ClusterMap, history: ReplicaHistory, now: UInt64
    ) {
        self.init(set, in: map)
        let files = set.members.reduce(0) { max($0, $1.info.fileCount) }
        guard files > 0 else { return }
        if set.members.contains(where: { $0.server.nearlyFull.contains($0.directory) }) {
            closure = .lowOnSpace
        }
        guard closure == nil, history.firstWrite > 0,
            var window = Self.window(
                ttl: set.row.ttl, diskType: set.members[0].diskType,
                under: map.catalog.rules.rule(for: set.row.collection))
        else { return }
        if isSmall, history.formerSize < Self.smallSize(of: sizeLimit) {
            // A small volume stays open for longer, or a slow collection would leave many tiny
            // volumes. Those with a TTL expire anyway, so their window is at most half of it.
            let ttl = set.row.ttl
            window = max(window, min(Self.smallWindow, ttl.isNone ? .max : ttl.seconds / 2))
        }
        let age = now - min(now, history.firstWrite)
        guard age < window else {
            closure = .aged
            return
        }
        closesAt = history.firstWrite + window
        demand = max(
            4 * Double(size) / Double(max(1, sizeLimit)),
            Double(files) / Double(max(5, age)) / Self.busyRate)
    }

    package var isFull: Bool { size >= sizeLimit }

    /// Whether the volume is so small that closing such volumes would leave many tiny ones.
    var isSmall: Bool { size < Self.smallSize(of: sizeLimit) }

    package static func smallSize(of sizeLimit: UInt64) -> UInt64 { sizeLimit / smallDivisor }

    /// Whether the volume is in its last tenth, in which its successors are created.
    package var isNearlyFull: Bool { Double(size) >= Double(sizeLimit) * Self.nearlyFullShare }

    /// Returns for how many seconds a volume takes files, or `nil` if nothing depends on its age.
    package static func window(ttl: TimeToLive, diskType: String, under rule: CollectionRule?)
        -> UInt64?
    {
        guard !ttl.isNone || rule?.hasLifeCycle == true else { return nil }
        let ages = [
            ttl.isNone ? nil : ttl.seconds, rule?.moveTo == diskType ? nil : rule?.moveAfterSeconds,
            rule?.encodeAfterSeconds, rule?.tierAfterSeconds,
        ]
        return ages.compactMap(\.self).min().map { max(1, $0 / windowDivisor) }
    }
}
