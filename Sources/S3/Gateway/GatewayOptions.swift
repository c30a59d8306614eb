/// How a gateway reads requests, and which web pages it serves.
package struct GatewayOptions: Sendable {
    /// The domains below which a host names a bucket, in lowercase and with the longest first.
    let domains: [String]
    /// The pages that may send unsigned requests to a bucket without CORS rules.
    let origins: OriginList
    /// Whether `/a.png` and `a.png` are the same object key, as in MinIO.
    let dropsLeadingSlashes: Bool

    package init(domains: [String], origins: OriginList, dropsLeadingSlashes: Bool) {
        self.domains = domains.map { $0.lowercased() }.sorted { $0.count > $1.count }
        self.origins = origins
        self.dropsLeadingSlashes = dropsLeadingSlashes
    }
}
