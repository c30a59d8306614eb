@testable import ClusterClient
import Foundation
import Security
import Sockets
import TestSupport
import Testing

@testable import CommandSupport
@testable import Program

/// `weed certs`, and how the settings that it writes are interpreted.
@Suite struct TLSSettingsTests {
    private let directory: TemporaryDirectory
    private var host: String { directory.file("hosts/a.test") }
    private var grpc: String { "grpc.ca = '\(host)/ca.crt'\n" + identity("grpc.master.") }

    init() throws {
        directory = try TemporaryDirectory("weed-tls")
        try certs("a.test+10.0.0.1")
    }

    private func certs(_ hosts: String...) throws {
        try Line.read(CertsCommand.self, ["certs", "-dir=\(directory.path)", "-inPlace"] + hosts)
            .run()
    }

    private func identity(_ prefix: String) -> String {
        "\(prefix)cert = '\(host)/tls.crt'\n\(prefix)key = '\(host)/tls.key'\n"
    }

    /// The policies of a master with these settings, after those of `previous`.
    private func plan(
        _ text: String, after previous: [String: TLSEndpoint.Policy] = [:]
    ) throws -> [String: TLSEndpoint.Policy] {
        let settings = try SecuritySettings(text: text, path: "s.toml")
        let policies = try TLSSetup.plan(TLSConfiguration(settings: settings, isMaster: true)) {
            previous[$0.name] ?? .plaintext
        }
        return Dictionary(uniqueKeysWithValues: policies.map { ($0.name, $1) })
    }

    private func files() throws -> [String: [UInt8]] {
        let names = try FileManager.default.subpathsOfDirectory(atPath: directory.path)
        return Dictionary(
            uniqueKeysWithValues: names.filter { $0.contains(/\.(crt|key|toml)$/) }.map {
                ($0, Files.read(directory.file($0)) ?? [])
            })
    }

    @Test func theWrittenFileRequiresTLSEverywhere() throws {
        let text = try String(contentsOfFile: "\(host)/security.toml", encoding: .utf8)
        let required = try plan(text).filter { !$1.allowsPlaintext }.keys
        #expect(
            Set(required) == Set(TLSEndpoint.all.map(\.name).filter { !$0.hasPrefix("volume") }))
        #expect(try SecuritySettings(text: text, path: "s.toml")["jwt.signing.key"]?.count == 64)
        for name in try files().keys {
            let attributes = try FileManager.default.attributesOfItem(atPath: directory.file(name))
            #expect(attributes[.posixPermissions] as? Int == 0o600, "\(name)")
        }
    }

    @Test func aHostIsAddedAndNothingIsOverwritten() throws {
        let before = try files()
        try certs("a.test", "b.test")
        let after = try files()
        #expect(before.allSatisfy { after[$0] == $1 } && after.count == before.count + 4)
        #expect(after["hosts/b.test/ca.crt"] == before["ca/ca.crt"])
        try FileManager.default.removeItem(atPath: directory.file("ca"))
        #expect(throws: CommandFailure.self) { try certs("c.test") }
        #expect(!Files.exist(directory.file("ca")))
    }

    @Test(arguments: ["../x", "a:9333", "a b", "a+", "10.0.0.256", "a..b", "é.test"])
    func whatIsNoHostIsRefused(name: String) {
        #expect(Line.message(["certs", name]).contains("neither a host name nor an IP address"))
    }

    @Test func halfFilledSettingsAreErrors() {
        let cases = [
            (identity("grpc.master."), "grpc.ca is required"),
            ("grpc.ca = '\(host)/ca.crt'\n" + identity("grpc.volume."), "grpc.master.cert"),
            ("grpc.master.allowed_commonNames = 'a'", "grpc.master.cert"),
            (grpc + "grpc.master.client_cert = '\(host)/tls.crt'", "client_key is required"),
            ("https.master.key = '\(host)/tls.key'", "https.master.cert is required"),
            ("https.master.ca = '\(host)/ca.crt'", "https.master.cert"),
            ("https.client.enabled = 'yes'", "true or false"),
            ("https.client.enabled = true\nhttps.client.ca = '\(host)/none'", "cannot be read"),
            ("tls.mode = 'require'", "no certificate"),
            (grpc + "tls.mode = 'off'", "allow, prefer or require"),
            (grpc + "tls.max_version = 'TLS 1.1'", "at least TLS 1.2"),
            (grpc + "tls.cipher_suites = 'TLS_NONE'", "unknown cipher suite"),
            ("https.master.key = '-----BEGIN PRIVATE KEY-----secret'", "not its contents"),
        ]
        for (text, expected) in cases {
            let message = #expect(throws: SecurityError.self) { try plan(text) }?.description ?? ""
            #expect(message.contains(expected) && !message.contains("secret"), "\(message)")
        }
    }

    private func unknown(_ text: String, _ variable: String = "HOME") throws -> UnknownSettings {
        UnknownSettings(
            try SecuritySettings(text: text, path: "s.toml", environment: [variable: "secret"]))
    }

    @Test(arguments: [
        "https.volumes.cert", "htps.volume.key", "http.master.cert", "https.volume.certificate",
        "https.volume_server.cert", "https.cert", "volume.https.cert", "https.client.enable",
        "https.client.use_tls", "gprc.ca", "grpc.authority", "ssl.cert", "tls.enabled", "cert",
        "jwt.singing.key", "jwt.signing.secret", "jwt.read.key", "guard.whitelist",
        "grpc.master.allowed_common_names", "https-volume.key",
    ])
    func aMisspelledProtectionIsAnError(name: String) throws {
        let error = #expect(throws: SecurityError.self) {
            try unknown("\(name) = 'secret'").check()
        }
        #expect(error?.description.hasPrefix("s.toml:1: \(name) is not a known setting") == true)
        #expect(error?.description.contains("'secret") == false)
        try unknown("\(name) = ''").check()
    }

    @Test func noSingleSlipInAWrittenFileGoesUnnoticed() throws {
        let text = try String(contentsOfFile: "\(host)/security.toml", encoding: .utf8)
        #expect(try unknown(text).warnings.isEmpty)
        for name in TLSConfiguration.names where name.hasPrefix("https") {
            for index in name.indices where name[index] != "." {
                var slip = name
                slip.remove(at: index)
                #expect(throws: SecurityError.self, "\(slip)") {
                    try unknown("\(slip) = 1").check()
                }
            }
        }
        #expect(throws: SecurityError.self) {
            try unknown("https.volume.client_ca = 'a'\n" + identity("https.volume.")).check()
        }
        for variable in ["WEED_HTTPS_VOLUME_CRT", "WEED_HTPS_VOLUME_CERT", "WEED_TLS_ENABLED"] {
            #expect(throws: SecurityError.self) { try unknown("", variable).check() }
        }
    }

    @Test func settingsOfOtherProgramsAreNoErrors() throws {
        let others = [
            "cors.allowed_origins.values", "filer.expose_directory_metadata.enabled", "s3.sse.key",
            "jwt.filer_signing.read.key", "grpc.s3.cert", "grpc.msg_broker.key", "admin.password",
            "https.filer.ca", "https.admin.cert", "s3.trusted_proxies.white_list",
        ]
        for variable in ["WEED_GRPC_PORT", "WEED_TLS_CERT_REFRESH_INTERVAL", "WEED_MASTER_IP"] {
            let found = try unknown(others.map { "\($0) = 'a.crt'\n" }.joined(), variable)
            try found.check()
            #expect(found.warnings.isEmpty)
        }
        let later = try unknown(grpc + "grpc.catalog.cert = 'a'\nkms.key = 'a'")
        try later.check()
        #expect(later.warnings.count == 2)
    }

    @Test func aVolumeServerAsksForCertificatesAndItsPublicPortServesBoth() throws {
        let text = try String(contentsOfFile: "\(host)/security.toml", encoding: .utf8)
        let settings = try SecuritySettings(
            text: text, path: "s.toml", environment: ["WEED_GRPC_VOLUME_ALLOWED_COMMONNAMES": "a"])
        let configuration = TLSConfiguration(settings: settings, isVolume: true)
        let options = try configuration.policy(for: .volumeHTTP).context?.options
        #expect(options?.allowedNames == ["a"] && options?.trust != .unverified)
        let open = try configuration.policy(for: .volumePublic)
        #expect(open.allowsPlaintext && open.context?.options.trust == .unverified)
    }

    @Test func theCheckOfAConfigurationLoadsItsCertificates() throws {
        let settings = try SecuritySettings(text: grpc, path: "s.toml")
        let configuration = TLSConfiguration(settings: settings, isMaster: true)
        try TLSSetup.check(configuration)
        try "damaged".write(toFile: "\(host)/tls.crt", atomically: true, encoding: .utf8)
        #expect(throws: SecurityError.self) { try TLSSetup.check(configuration) }
    }

    @Test func allowedNamesApplyToAnHTTPSPortWithItsOwnAuthority() throws {
        let https = "https.master.ca = '\(host)/ca.crt'\n" + identity("https.master.")
        let policies = try plan(grpc + https + "grpc.master.allowed_commonNames = 'a.test'")
        #expect(policies["master_http"]?.context?.options.allowedNames == ["a.test"])
    }

    @Test func onlyANewFlawBlocksAReload() throws {
        func check(_ text: String) throws -> CertificateCheck {
            let settings = try SecuritySettings(text: text, path: "s.toml")
            return try CertificateCheck(TLSConfiguration(settings: settings, isMaster: true))
        }
        let sound = try check(grpc)
        let excluded = try check(grpc + "grpc.volume.allowed_commonNames = 'b.test'")
        #expect(sound.findings.isEmpty)
        #expect(excluded.regression(from: sound)?.contains("is not allowed") == true)
        #expect(excluded.regression(from: excluded) == nil)

        // A lone master may start without allowing its own name, but others may have joined it since.
        let withoutOwnName = try check(grpc + "grpc.master.allowed_commonNames = 'b.test'")
        #expect(withoutOwnName.findings.map(\.isFatal) == [false])
        #expect(withoutOwnName.regression(from: sound) != nil)

        let next = try TemporaryDirectory("weed-tls")
        try Line.read(CertsCommand.self, ["certs", "-dir=\(next.path)", "a.test"]).run()
        let rotated = grpc.replacing(directory.path, with: next.path)
        #expect(try check(rotated).regression(from: sound)?.contains("replaced together") == true)
        let both = [directory, next].flatMap { Files.read($0.file("ca/ca.crt")) ?? [] }
        try Data(both).write(to: URL(filePath: next.file("hosts/a.test/ca.crt")))
        #expect(try check(rotated).regression(from: sound) == nil)
    }

    @Test func aRenewalKeepsThePublicName() throws {
        try certs("b.test")
        let command = try Line.read(
            VolumeCommand.self, ["volume", "-publicUrl=https://a.test:8443"])
        let checks = try ["a.test", "b.test"].map { name in
            let text = identity("https.volume.").replacing("a.test", with: name)
            return try CertificateCheck(
                TLSConfiguration(SecuritySettings(text: text, path: "s.toml"), for: command))
        }
        #expect(checks[1].findings.isEmpty)
        #expect(checks[1].regression(from: checks[0])?.contains("-publicUrl") == true)
    }

    @Test func aFileThatTheServiceCannotReadIsNamed() {
        let key = ["\(host)/tls.key"]
        #expect(ServiceUser(user: geteuid(), group: getegid()).warnings(about: key).isEmpty)
        #expect(ServiceUser(user: geteuid() + 1, group: getegid()).warnings(about: key).count == 1)
    }

    @Test func theModeDecidesWhoStillUsesPlaintext() throws {
        for (mode, accepts, dials) in [
            ("allow", true, true), ("prefer", true, false), ("", false, false),
        ] {
            let policies = try plan(grpc + "tls.mode = '\(mode)'")
            #expect(policies["master_raft"]?.allowsPlaintext == accepts)
            #expect(policies["raft_client"]?.allowsPlaintext == dials)
        }
    }

    @Test func aReloadKeepsUnchangedContextsAndSwitchesOffOnlyFromAllow() throws {
        let first = try plan(grpc)
        #expect(
            try plan(grpc, after: first)["master_grpc"]?.context === first["master_grpc"]?.context)
        #expect(throws: SecurityError.self) { try plan("", after: first) }
        let allowing = try plan(grpc + "tls.mode = 'allow'", after: first)
        #expect(try plan("", after: allowing).allSatisfy { $1.context == nil })
    }
}
