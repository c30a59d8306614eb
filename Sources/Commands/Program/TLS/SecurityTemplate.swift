/// The `security.toml` that `weed certs` writes; SeaweedFS reads it too.
struct SecurityTemplate {
    /// Where `ca.crt`, `tls.crt` and `tls.key` will be.
    let directory: String
    /// The value of `tls.mode`: `allow`, `prefer` or `require`.
    let mode: String
    /// The key that signs write tokens; `nil` for a client, which gets its tokens from the masters.
    let tokenKey: String?

    var text: String {
        let authority = "ca = \(quoted("\(directory)/ca.crt"))"
        let identity = """
            cert = \(quoted("\(directory)/tls.crt"))
            key = \(quoted("\(directory)/tls.key"))
            """
        var sections = [
            "# Written by weed certs.\n[tls]\nmode = \(quoted(mode))",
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
                "[jwt.signing]\nkey = \(quoted(tokenKey))\nenforce = \(mode == "require")",
            ]
            if mode == "require" { sections.append("[guard]\nenforce = true") }
        }
        return sections.joined(separator: "\n\n") + "\n"
    }

    /// Returns `text` as a quoted and escaped TOML string.
    private func quoted(_ text: String) -> String {
        let escaped = text.unicodeScalars.map { scalar in
            switch scalar.value {
            case 0x22, 0x5c: "\\\(scalar)"
            case ..<0x10: "\\u000" + String(scalar.value, radix: 16)
            case ..<0x20, 0x7f: "\\u00" + String(scalar.value, radix: 16)
            default: String(scalar)
            }
        }
        return "\"\(escaped.joined())\""
    }
}
