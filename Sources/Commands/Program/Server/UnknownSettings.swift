import Flags
import Security

/// Detects security settings that neither weed nor a SeaweedFS program reads.
///
/// SeaweedFS ignores unknown settings, so existing files may contain some. A name that looks like a
/// failed attempt to enable a protection is an error. Any other is a warning.
struct UnknownSettings {
    private var errors: [SecurityError] = []
    /// One line for each name that is ignored.
    private(set) var warnings: [String] = []
    private let settings: SecuritySettings

    private static let known = AccessSettings.names + TLSConfiguration.names + TierSettings.names
    /// The prefixes of settings that only SeaweedFS reads, split by ``words(of:)``.
    private static let foreign =
        (["cors", "filer", "admin", "s3", "jwt.filer_signing", "tls.cert_refresh_interval"]
        + [
            "filer", "s3", "admin", "worker", "mq", "msg_broker", "msg_agent", "mount", "webdav",
            "iam", "sftp", "master.disable_tls_verify_client_cert",
            "volume.disable_tls_verify_client_cert",
        ].flatMap { ["grpc.\($0)", "https.\($0)"] }).map(words)
    private static let tlsWords: Set = [
        "tls", "mtls", "ssl", "https", "grpc", "cert", "certs", "certfile", "certificate", "crt",
        "ca", "cacert", "pem",
    ]

    init(_ settings: SecuritySettings) {
        self.settings = settings
        let variables = Set(Self.known.map(SecuritySettings.variable))
        for name in settings.names where !Self.known.contains(where: { $0.lowercased() == name }) {
            guard let value = settings[name] else { continue }
            add("\(settings.source(of: name)): \(name)", Self.words(of: name), value: value)
        }
        for name in settings.variables where !variables.contains(name) {
            let words = Array(Self.words(of: name).dropFirst())
            // Skip variables that set flags, or that Kubernetes sets for a service like weed-grpc.
            guard !words.contains("port"), !words.contains("service"),
                SecuritySettings.isVariable(name) || Self.nearest(to: words) != nil
            else { continue }
            add(name, words, value: "")
        }
    }

    /// Throws an error for the first unknown setting that is unsafe to ignore.
    func check() throws(SecurityError) {
        if let first = errors.first { throw first }
    }

    private mutating func add(_ name: String, _ words: [String], value: String) {
        guard !Self.foreign.contains(where: { words.starts(with: $0) }) else { return }
        let problem = "\(name) is not a known setting"
        if let near = Self.nearest(to: words) {
            errors.append(SecurityError("\(problem); did you mean \(near)?"))
        } else if value != "false", let off = switches(words, value).first(where: isOff) {
            errors.append(
                SecurityError("\(problem), and \(off) is not set: correct the name, or remove it"))
        } else {
            warnings.append("\(problem), and is ignored")
        }
    }

    private func isOff(_ name: String) -> Bool {
        settings[name] == nil || (name.hasSuffix(".enabled") && (try? settings.flag(name)) != true)
    }

    /// Returns the real settings that the author of an unknown setting may have meant to use.
    ///
    /// These are the settings that enable tokens or TLS, guessed from the `words` of the unknown
    /// name and from its `value`. The result is empty if the setting seems unrelated to both.
    private func switches(_ words: [String], _ value: String) -> [String] {
        if words.contains(where: ["jwt", "signing"].contains) {
            guard words.contains(where: ["key", "keys", "secret"].contains) else { return [] }
            return [words.contains("read") ? "jwt.signing.read.key" : "jwt.signing.key"]
        }
        let https = ["https.master.cert", "https.volume.cert", "https.client.enabled"]
        if words.first == "grpc" { return ["grpc.ca"] }
        if words.first == "https" {
            let section = words.prefix(2).joined(separator: ".")
            guard let own = https.first(where: { $0.hasPrefix("\(section).") }) else {
                return https
            }
            return words.contains { $0.hasPrefix("ca") } ? [own, "\(section).ca"] : [own]
        }
        let namesFile = [".crt", ".pem", ".cer"].contains { value.hasSuffix($0) }
        return namesFile || words.contains(where: Self.tlsWords.contains) ? ["grpc.ca"] + https : []
    }

    /// Returns the closest known name within an edit distance of two, ignoring separators.
    private static func nearest(to words: [String]) -> String? {
        known.map { (Spelling.distance(words.joined(), Self.words(of: $0).joined()), $0) }
            .filter { $0.0 <= 2 }.min { $0.0 < $1.0 }?.1
    }

    private static func words(of name: String) -> [String] {
        name.lowercased().split { !$0.isLetter && !$0.isNumber }.map(String.init)
    }
}
