package import Model

/// The valid replicas of each repaired volume, as masters recorded them before the catalog existed.
///
/// A server whose replica was replaced may return with its old disk, and nothing on that disk shows
/// that it is stale. The masters therefore commit the new set of replicas before writes resume.
package struct LegacyMembership: Sendable, Hashable {
    /// The maximum number of directories in ``members``; beyond it, the lowest volume ids are
    /// evicted.
    package static let limit = 1 << 20
    /// The maximum number of volumes in ``expected``, and of directories per volume there.
    package static let expectedLimit = 256

    /// The directories with a valid replica of each volume, as sorted, non-empty lists.
    package private(set) var members: [VolumeID: [DirectoryID]] = [:]
    /// The directories that each volume is being copied to.
    ///
    /// A replica in one of these directories is invalid until ``set(_:of:)`` lists the directory.
    package private(set) var expected: [VolumeID: [DirectoryID]] = [:]
    private var count = 0

    package init() {}

    /// Returns whether the volume has an entry.
    package func know(_ id: VolumeID) -> Bool { members[id] != nil || expected[id] != nil }

    /// Returns whether the replica in a directory is valid; always true if the volume has no entry.
    package func include(_ directory: DirectoryID, of id: VolumeID) -> Bool {
        members[id].map { $0.contains(directory) } ?? (expected[id]?.contains(directory) != true)
    }

    /// Records that the volume is about to be copied to one of these directories.
    package mutating func expect(_ directory: some Sequence<DirectoryID>, of id: VolumeID) {
        let directories = Set(directory).sorted().prefix(LegacyMembership.expectedLimit)
        expected[id] = directories.isEmpty ? nil : Array(directories)
        while expected.count > LegacyMembership.expectedLimit,
            let oldest = expected.keys.filter({ $0 != id }).min()
        {
            expected[oldest] = nil
        }
    }

    /// Replaces the volume's valid directories; an empty sequence removes the volume's entry.
    package mutating func set(_ legacyMembership: some Sequence<DirectoryID>, of id: VolumeID) {
        expected[id] = nil
        let all = Set(legacyMembership).sorted().prefix(LegacyMembership.limit)
        count += all.count - (members[id]?.count ?? 0)
        members[id] = all.isEmpty ? nil : Array(all)
        while count > LegacyMembership.limit, let oldest = members.keys.filter({ $0 != id }).min() {
            count -= members.removeValue(forKey: oldest)?.count ?? 0
        }
    }
}
