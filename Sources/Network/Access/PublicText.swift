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

    /// Returns a text that has no file ids, such as metrics, for a caller that is not admitted.
    package static func withoutBuckets(_ text: String) -> String {
        String(decoding: BucketMask.apply(to: Array(text.utf8)), as: UTF8.self)
    }
}
