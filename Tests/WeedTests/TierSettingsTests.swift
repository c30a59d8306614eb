import Model
import Security
import Testing

@testable import Program
@testable import S3Client

/// How the `[tier]` settings are read, without ever showing a secret.
@Suite struct TierSettingsTests {
    private static let complete =
        "[tier]\nurl = \"http://h/b\"\naccess_key = \"a\"\nsecret_key = \"hidden\"\n"

    @Test(arguments: [
        ("URL", "http://a:hidden@h/b"), ("URL", "s3://hidden"), ("URL", "http://h/b/hidden"),
        ("URL", "http://h:99999/b"),
        ("SECRET_KEY", "hidden too"), ("SESSION_TOKEN", "hidden\r\nHost: other"), ("CA", "ca.pem"),
        ("FOLDER", "a/../hidden"), ("FOLDER", "hidden?"), ("IGNORE_EXPIRY", "hidden"),
        ("SECRET_KEY", "${hidden}"), ("ACCESS_KEY", "<hidden>"), ("SECRET_KEY", "'hidden'"),
        ("REGION", "https://hidden"), ("STORAGE_CLASS", "$hidden"),
    ]) func anErrorNamesTheSettingButNotItsValue(_ name: String, _ value: String) throws {
        let settings = try SecuritySettings(
            text: Self.complete, path: "s.toml", environment: ["WEED_TIER_\(name)": value])
        let error = try #require(throws: SecurityError.self) { try TierSettings.read(settings) }
        #expect("\(error)".uppercased().contains(name) && !"\(error)".contains("hidden"))
    }

    @Test func keysComeOnlyFromTheSettings() throws {
        let foreign = ["AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"]
        func read(_ text: String) throws -> S3Settings? {
            try TierSettings.read(
                SecuritySettings(text: text, path: "s.toml", environment: foreign))
        }
        #expect(try read("") == nil)
        #expect(throws: SecurityError.self) { try read("[tier]\nurl = \"http://h/b\"") }
        let settings = try #require(try read(Self.complete))
        #expect(!"\(settings)".contains("hidden"))
    }
}
