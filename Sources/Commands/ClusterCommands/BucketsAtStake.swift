import AdminClient
import AdminDocuments
package import ClusterClient
import CommandSupport
package import Model

/// Checks buckets after a command has given up files in their volumes.
package typealias BucketCheck = @Sendable (MasterList, [BucketName]) -> Void

/// The volumes of buckets, as they were before a command that can give up their files.
///
/// The catalog counts such a loss as settled, but the bucket's names still refer to the files.
struct BucketsAtStake {
    private let masters: MasterList
    private let check: BucketCheck
    private let before: [CatalogVolume]

    init(_ ids: [VolumeID], _ masters: MasterList, check: @escaping BucketCheck) throws {
        self.masters = masters
        self.check = check
        before =
            ids.isEmpty
            ? []
            : try AdminSession.with(masters) { cluster async throws(CommandFailure) in
                guard try await cluster.hasJobs() else { return [] }
                var found: [CatalogVolume] = []
                for id in ids {
                    guard let volume = try await cluster.client.catalogVolume(id),
                        CollectionKind(volume.collection) != .files
                    else { continue }
                    found.append(volume)
                }
                return found
            }
    }

    /// Has the buckets checked whose volumes have changed, even if the command has failed for others.
    func review() {
        guard !before.isEmpty else { return }
        let changed = try? AdminSession.with(masters) {
            [before] cluster async throws(CommandFailure) in
            var changed: [CatalogVolume] = []
            for old in before {
                let new = try await cluster.client.catalogVolume(old.volume)
                if new.map({ Self.mayHaveLostFiles(from: old, to: $0) }) ?? true {
                    changed.append(old)
                }
            }
            return changed
        }
        let buckets = Set((changed ?? before).compactMap { CollectionKind($0.collection).bucket })
        if !buckets.isEmpty { check(masters, buckets.sorted()) }
    }

    private static func mayHaveLostFiles(from old: CatalogVolume, to new: CatalogVolume) -> Bool {
        new.isDeleted || (old.members.isEmpty && !new.members.isEmpty)
            || (old.hasBase && !new.hasBase)
    }
}
