import ClusterClient
import CommandSupport
import Log
import Mirror
import Model

/// The check of a primary's buckets with which a takeover, `resolve` and `refill` end.
///
/// The deletes of chunks can overtake their names, so after any of these a name can lack its data.
struct MirroredBuckets {
    let primary: RemoteSite

    /// Checks the `named` buckets or all, and returns the problems with their remedies.
    ///
    /// If `dataMayReturn`, the other site may still have what the lost names lack.
    func check(
        _ named: Set<BucketName>? = nil, droppingUploadsBefore time: UInt64? = nil,
        dataMayReturn: Bool = false
    ) -> [String] {
        do {
            // This question needs only the gRPC ports, which is all that a site without buckets needs.
            let buckets = try LiveMirror().run { try await SiteRoles(primary, $0).buckets() }
                .filter { named?.contains($0) ?? true }
            guard !buckets.isEmpty else { return [] }
            var aftercare = BucketAftercare(masters: primary.masterList)
            aftercare.remedy = { ". \(remedy(for: $0, dataMayReturn: dataMayReturn))" }
            return try aftercare.run(in: buckets, droppingUploadsBefore: time)
        } catch {
            let listing = PrintedCommand.weed("bucket list", master: primary.name)
            return [
                "the buckets were not checked: \(error); run `weed bucket check` for each in \(listing)"
            ]
        }
    }

    private func remedy(for bucket: BucketName, dataMayReturn: Bool) -> String {
        let check = PrintedCommand.weed("bucket check \(bucket)", master: primary.name)
        return dataMayReturn
            ? "The way back brings what the other site has. \(check) lists the names without data; "
                + "add -repair, which deletes them, only if that site is lost for good"
            : "\(check) lists the names without data; unless a backup has those objects, "
                + "add -repair, which deletes them"
    }

    /// Prints the problems of a check, and throws if there are any.
    static func finish(_ problems: [String]) throws(CommandFailure) {
        guard let last = problems.last else { return }
        for text in problems.dropLast() { Terminal.error(Terminal.line("weed: \(text)"), .error) }
        throw CommandFailure(last)
    }
}
