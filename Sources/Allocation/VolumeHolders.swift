package import Model
internal import ReplicaControl

/// Stands for a data directory of a volume server, or for a server whose directories have no lasting ids.
///
/// A checksum of the id, so that a million of them fit into a snapshot.
package struct PlaceID: Sendable, Hashable, Comparable {
    package let bits: UInt64

    package init(bits: UInt64) { self.bits = bits }

    /// The mark of an id: FNV-1a, 64 bits.
    package init(_ id: String) { bits = id.stableHash }

    package static func < (one: PlaceID, other: PlaceID) -> Bool { one.bits < other.bits }
}

/// Whose copies of a volume count, for volumes that got new copies in place of lost ones.
///
/// A server that was replaced may come back with its old disk, and nothing on that disk says that it is
/// old. So the masters agree on the new holders before the volume takes changes on them.
package struct VolumeHolders: Sendable, Hashable {
    /// Marks in all; beyond that the volumes with the smallest ids are forgotten.
    package static let limit = 1 << 20
    /// Volumes that get a copy at a time, of which no more is known than where.
    package static let expectedLimit = 256

    /// The number under which places are kept that volumes leave for good: no volume has it.
    ///
    /// So masters of earlier releases keep them too, who know of volumes and marks only.
    package static let drained: VolumeID = .max

    /// Ascending marks by volume, never none.
    package private(set) var marks: [VolumeID: [PlaceID]] = [:]
    /// Where copies are being made: one that is there does not count before ``set(_:of:)`` names it.
    package private(set) var expected: [VolumeID: [PlaceID]] = [:]
    private var count = 0

    package init() {}

    /// Whether something is known of a volume.
    package func know(_ id: VolumeID) -> Bool { marks[id] != nil || expected[id] != nil }

    /// Whether a holder with this mark counts; it does where nothing is known of the volume.
    package func include(_ holder: PlaceID, of id: VolumeID) -> Bool {
        marks[id].map { $0.contains(holder) } ?? (expected[id]?.contains(holder) != true)
    }

    /// A copy of a volume is about to be made on the holder with these marks.
    package mutating func expect(_ holder: some Sequence<PlaceID>, of id: VolumeID) {
        let marks = Set(holder).sorted().prefix(VolumeHolders.expectedLimit)
        expected[id] = marks.isEmpty ? nil : Array(marks)
        while expected.count > VolumeHolders.expectedLimit,
            let oldest = expected.keys.filter({ $0 != id }).min()
        {
            expected[oldest] = nil
        }
    }

    /// From now on these are the holders of a volume; with none, nothing is known of it.
    package mutating func set(_ holders: some Sequence<PlaceID>, of id: VolumeID) {
        expected[id] = nil
        let all = Set(holders).sorted().prefix(VolumeHolders.limit)
        count += all.count - (marks[id]?.count ?? 0)
        marks[id] = all.isEmpty ? nil : Array(all)
        while count > VolumeHolders.limit, let oldest = marks.keys.filter({ $0 != id }).min() {
            count -= marks.removeValue(forKey: oldest)?.count ?? 0
        }
    }
}
