import FoundationEssentials
import ClusterClient
import CommandSupport
import Flags
import Model
import S3Client
import Security
import Sockets

/// Reads the section `[tier]` of `security.toml`.
///
/// No other source of keys is asked, such as `AWS_*` variables or a metadata service.
enum TierSettings {
    static let names = [
        "url", "region", "access_key", "secret_key", "session_token", "storage_class", "ca",
        "folder", "ignore_expiry",
    ].map { "tier.\($0)" }
    private static let folderLimit = 512

    /// Returns the settings, or `nil` if there are none.
    ///
    /// Errors never quote a value, because it could be a secret key.
    static func read(_ settings: SecuritySettings) throws(SecurityError) -> S3Settings? {
        guard names.contains(where: { settings[$0] != nil }) else { return nil }
        /// Returns a setting without surrounding white space, and throws unless it is one word of
        /// ASCII.
        func word(_ name: String, as kind: SettingText.Kind = .name) throws(SecurityError)
            -> String?
        {
            // A variable that was filled from a file often ends in a line break.
            guard let word = settings[name].map({ String($0.trimming(while: \.isWhitespace)) })
            else { return nil }
            try settings.check(word, of: name, as: kind)
            guard word.utf8.allSatisfy({ (0x21..<0x7f).contains($0) }) else {
                throw settings.error(name, "must consist of ASCII characters, without blanks")
            }
            return word
        }
        func required(_ name: String, as kind: SettingText.Kind = .name) throws(SecurityError)
            -> String
        {
            guard let value = try word(name, as: kind) else {
                throw settings.error(
                    name, "is missing: [tier] needs url, access_key and secret_key")
            }
            return value
        }
        guard let url = TierURL(try required("tier.url")) else {
            throw settings.error(
                "tier.url",
                "must be like https://bucket.host or https://host:9000/bucket, without keys; "
                    + "a folder belongs in tier.folder"
            )
        }
        let region = try word("tier.region") ?? "us-east-1"
        // Either character would end the region in the header of a signed request.
        guard !region.contains("/"), !region.contains(",") else {
            throw settings.error("tier.region", "must be a region's name, such as eu-central-1")
        }
        let signer = try Signer(
            region: region, accessKey: required("tier.access_key", as: .accessKey),
            secretKey: required("tier.secret_key", as: .secret),
            sessionToken: word("tier.session_token", as: .secret))
        let storageClass = try word("tier.storage_class")
        let folders = try word("tier.folder")?.split(separator: "/" as Character) ?? []
        guard folders.joined(separator: "/").count <= folderLimit,
            folders.allSatisfy({ $0.utf8.allSatisfy(\.isUnreserved) && $0 != "." && $0 != ".." })
        else {
            throw settings.error(
                "tier.folder",
                "must be like site-a/cold, with at most \(folderLimit) letters, digits and / - _ . ~"
            )
        }
        let ignoresExpiry = try settings.flag("tier.ignore_expiry") ?? false
        guard url.isSecure || settings["tier.ca"] == nil else {
            throw settings.error("tier.ca", "needs a tier.url with https")
        }
        do {
            let authorities = try settings["tier.ca"].map {
                PEMFile(name: $0, bytes: Array(try SettingsText.read($0).utf8))
            }
            var result = try S3Settings(
                url: url, signer: signer, storageClass: storageClass, authorities: authorities,
                environment: ProcessInfo.processInfo.environment)
            result.folder = folders.map { "\($0)/" }.joined()
            result.ignoresExpiry = ignoresExpiry
            return result
        } catch {
            throw settings.error("tier.ca", "cannot be used: \(error)")
        }
    }

    /// Returns a client that follows each reload of the settings.
    static func reloadingClient(onWait: @escaping @Sendable (String) -> Void) throws(CommandFailure)
        -> S3Client
    {
        let monitor = try SecurityFile.monitor()
        let client = S3Client(onWait: onWait)
        do {
            try monitor.subscribe("tier", files: { [$0["tier.ca"]].compactMap(\.self) }) {
                settings in
                let new = try read(settings)
                return { client.apply(new) }
            }
        } catch {
            throw .state("\(error)")
        }
        return client
    }
}
