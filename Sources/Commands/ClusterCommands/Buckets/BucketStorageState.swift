import AdminClient
import AdminDocuments
package import ClusterClient
import CommandSupport
package import Model
package import ReplicaControl

/// How a bucket is stored: its rule, and the state of its volumes.
package struct BucketStorageState: Sendable {
    /// The rule that applies, which may be a pattern's, with the bucket's use of it.
    package let report: RuleReport?
    let data, names: [CatalogVolume]

    package static func read(_ bucket: BucketName, at masters: MasterList) throws -> Self {
        try AdminSession.with(masters) { cluster async throws(CommandFailure) in
            try await Self(bucket, cluster)
        }
    }

    init(_ bucket: BucketName, _ cluster: AdminSession) async throws(CommandFailure) {
        guard let reports = try await cluster.rules(for: bucket.dataCollection) else {
            throw try await cluster.lackOfRules()
        }
        report = reports.first
        let volumes = try await cluster.client.catalog([]).filter { !$0.isDeleted }
        data = volumes.filter { $0.collection == bucket.dataCollection }
        names = volumes.filter { $0.collection == bucket.namesCollection }
    }

    /// The bytes of all connected replicas, shards and indexes, with deleted data.
    package var diskBytes: UInt64 { (data + names).reduce(0) { $0 + $1.diskSize } }

    /// The bytes that are in the object store.
    package var tieredBytes: UInt64 {
        data.filter { $0.isTiered == true }.reduce(0) { $0 + $1.baseSize }
    }

    /// Whether every object has enough connected replicas or shards.
    package var isReadable: Bool {
        (data + names).allSatisfy {
            !$0.isUnavailable && !$0.has(.shardsLost) && !$0.has(.objectsLost)
                && !$0.has(.storeUnreachable)
        }
    }

    /// The losses that the weakest volume survives now; `nil` while the bucket has no data.
    package var protection: Protection? {
        guard !data.isEmpty, let all = Self.weakest(data + names) else { return nil }
        return Protection(data: all, names: Self.weakest(names) ?? all)
    }

    private static func weakest(_ volumes: [CatalogVolume]) -> Protection? {
        let all = volumes.compactMap(\.survives)
        return all.first.map { all.reduce($0) { Protection(weakerOf: $0, $1) } }
    }

    /// The ways in which the data is stored, such as `2 copies (001)`, with their numbers of volumes.
    package var forms: [(text: String, volumes: Int)] {
        Dictionary(grouping: data) { volume in
            let copies = volume.wanted == 1 ? "one copy" : "\(volume.wanted) copies"
            return volume.isTiered == true
                ? "tiered"
                : volume.ratio.map { "\($0) shards" } ?? "\(copies) (\(volume.replication))"
        }.map { ($0.key, $0.value.count) }.sorted { $0.0 < $1.0 }
    }
}
