/// Removes from a finished response what only admitted callers may see: cookies, and names of buckets.
///
/// It finds a bucket's name only as part of a collection's. A text that has the name alone must be left out.
package enum PublicText {
    /// Returns plain text or HTML for a caller that is not admitted.
    package static func text(_ text: String) -> String { withoutBuckets(CookieMask.text(text)) }

    /// Returns JSON for a caller that is not admitted.
    package static func json(_ json: some Sequence<UInt8>) -> [UInt8] {
        BucketMask.apply(to: CookieMask.json(json))
    }

    /// Returns metrics for a caller that is not admitted.
    package static func metrics(_ text: String) -> String {
        text.split(separator: "\n", omittingEmptySubsequences: false).map { line in
            let shown = withoutBuckets(String(line))
            guard line.hasPrefix("weed_cluster_backup_"), shown != line else { return shown }
            // The directory of a bucket's backup is often named after that bucket.
            return shown.replacing(/dir="(?:[^"\\]|\\.)*"/, maxReplacements: 1) {
                #"dir="\#(BucketMask.alias(of: Array($0.output.utf8)))""#
            }
        }.joined(separator: "\n")
    }

    /// Returns a text that has no file ids for a caller that is not admitted.
    package static func withoutBuckets(_ text: String) -> String {
        String(decoding: BucketMask.apply(to: Array(text.utf8)), as: UTF8.self)
    }
}
