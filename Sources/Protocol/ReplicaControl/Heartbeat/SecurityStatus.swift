/// What a server tells the leader about its security settings, besides its ``KeyHashes``.
package struct SecurityStatus: Sendable, Equatable {
    /// Whether the last reload failed, so that the settings on disk are not those in effect.
    package let hasFailedReload: Bool
    /// Whether a certificate in use, or its CA, is about to expire.
    package let hasExpiringCertificate: Bool
    /// Whether a limited token is valid from outside the white list; masters do not report it.
    package let takesPublicUploads: Bool

    package init(
        hasFailedReload: Bool = false, hasExpiringCertificate: Bool = false,
        takesPublicUploads: Bool = false
    ) {
        self.hasFailedReload = hasFailedReload
        self.hasExpiringCertificate = hasExpiringCertificate
        self.takesPublicUploads = takesPublicUploads
    }
}
