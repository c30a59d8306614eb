import Model
package import ReplicaControl

/// The protection of a cluster's buckets, each of which is as safe as its weakest data.
package struct BucketSummary: Sendable, Codable {
    /// The buckets whose weakest data is stored in one way.
    package struct Group: Sendable, Codable {
        /// That way, as in `2 copies` or `4+2 shards`.
        package let form: String
        package let buckets: Int
        /// The first few of the buckets.
        package var examples: [String]

        package init(form: String, buckets: [String]) {
            self.form = form
            self.buckets = buckets.count
            examples = Array(buckets.prefix(Self.exampleLimit))
        }

        private static let exampleLimit = 8

        /// The names, as in `shop, wiki and 3 more`.
        package var names: String {
            guard !examples.isEmpty else { return "(only admitted callers see the names)" }
            return examples.listed()
                + (buckets > examples.count ? " and \(buckets - examples.count) more" : "")
        }
    }

    /// The groups, the weakest first; a bucket without data counts by the setting for its first.
    package var stored: [Group]
    /// The buckets with a fault, whose ``Group/form`` names that, as in `lacking copies`.
    package var affected: [Group] = []
    /// The volumes that belong to no bucket.
    package var otherVolumes: [CopyCount]

    package init(stored: [Group], otherVolumes: [CopyCount]) {
        self.stored = stored
        self.otherVolumes = otherVolumes
    }

    /// Keeps only the number of buckets in each group.
    package mutating func removeNames() {
        for index in stored.indices { stored[index].examples = [] }
        for index in affected.indices { affected[index].examples = [] }
    }

    /// Describes a healthy cluster, as in `2 buckets have one copy, 1 bucket has 2 copies`.
    package var text: String {
        stored.map { "\(Quantity.count($0.buckets, "bucket has", "buckets have")) \($0.form)" }
            .joined(separator: ", ")
            + (otherVolumes.isEmpty
                ? "" : "; outside of buckets, \(CopyCount.actual(otherVolumes))")
    }
}
