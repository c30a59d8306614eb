import BucketMessages
package import Buckets

/// Finds the objects that a lifecycle rule is about to delete, as after a restore, which keeps their dates.
package enum OverdueObjects {
    /// Counts those with a prefix, or with `isExact` of that name, at the Unix second `time`.
    package static func count(
        in bucket: BucketHandle, prefix: [UInt8], isExact: Bool, at time: UInt64
    ) async throws -> Int {
        guard let document = try await BucketConfiguration(of: bucket)[.lifecycle] else { return 0 }
        let rules = try LifecycleRules(document).lifetimes.filter {
            $0.prefix.starts(with: prefix) || prefix.starts(with: $0.prefix)
        }
        guard !rules.isEmpty else { return 0 }
        var query = ListQuery()
        query.prefix = prefix
        var count = 0
        try await bucket.listAll(query) { names in
            for entry in names where !isExact || entry.name == prefix {
                // The shortest rule comes first.
                guard let rule = rules.first(where: { entry.name.starts(with: $0.prefix) }),
                    let modified = entry.summary?.modified
                else { continue }
                if modified / 1000 + UInt64(rule.days) * 86_400 <= time { count += 1 }
            }
            return !isExact
        }
        return count
    }
}
