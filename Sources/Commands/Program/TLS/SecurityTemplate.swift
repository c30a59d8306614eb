import Model

/// The `security.toml` that `weed certs` writes; SeaweedFS reads it too.
struct SecurityTemplate {
    /// Where `ca.crt`, `tls.crt` and `tls.key` will be.
    let directory: String
    /// The value of `tls.mode`: `allow`, `prefer` or `require`.
    let mode: String
    /// The key that signs write tokens; `nil` for a client, which gets its tokens from the masters.
    let tokenKey: String?

    var text: String {
        let authority = "ca = \(JSON.quoted("\(directory)/ca.crt"))"
        let identity = """
            cert = \(JSON.quoted("\(directory)/tls.crt"))
            key = \(JSON.quoted("\(directory)/tls.key"))
            """
        var sections = [
            "# Written by weed certs.\n[tls]\nmode = \(JSON.quoted(mode))",
            "[grpc]\n\(authority)",
            "[grpc.client]\n\(identity)",
            "[https.client]\nenabled = true\n\(authority)\n\(identity)",
        ]
        if let tokenKey {
            sections += ["master", "volume", "filer", "s3"].map { "[grpc.\($0)]\n\(identity)" }
            sections += [
                "# With ca, clients of the master need a certificate.\n"
                    + "[https.master]\n\(authority)\n\(identity)",
                "[https.volume]\n\(identity)",
                "[jwt.signing]\nkey = \(JSON.quoted(tokenKey))\nenforce = \(mode == "require")",
            ]
            if mode == "require" { sections.append("[guard]\nenforce = true") }
        }
        return sections.joined(separator: "\n\n") + "\n"
    }
}
