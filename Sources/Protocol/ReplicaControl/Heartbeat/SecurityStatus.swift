/// What a server tells the leader about its security settings, besides its ``KeyHashes``.
package struct SecurityStatus: Sendable, Equatable {
    /// Whether the last reload failed, so that the settings on disk are not those in effect.
    package let hasFailedReload: Bool
    /// Whether a certificate in use, or its CA, is about to expire.
    package let hasExpiringCertificate: Bool
    /// Whether the server accepts uploads with a limited token from outside its white list.
    ///
    /// Masters do not report this.
    package let takesPublicUploads: Bool
    /// Whether no caller on another machine can upload to the server; masters do not report this either.
    package let takesOnlyLocalUploads: Bool

    package init(
        hasFailedReload: Bool = false, hasExpiringCertificate: Bool = false,
        takesPublicUploads: Bool = false, takesOnlyLocalUploads: Bool = false
    ) {
        self.hasFailedReload = hasFailedReload
        self.hasExpiringCertificate = hasExpiringCertificate
        self.takesPublicUploads = takesPublicUploads
        self.takesOnlyLocalUploads = takesOnlyLocalUploads
    }
}
