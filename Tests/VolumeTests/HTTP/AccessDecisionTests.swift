import Access
import Bytes
import HTTPServer
import Sockets
import Testing

@testable import Volume

/// The answers in these tables were recorded from running servers.
///
/// A cell has a letter for each of the eight ``Token``s:
///
/// - `+`: granted
/// - `L`: granted with the token's limits
/// - `t`: served, but the invalid token is reported
/// - `T`: refused for the token
/// - `C`: refused for the caller
@Suite struct AccessDecisionTests {
    enum Key: CaseIterable {
        case absent, optional, required
        /// Required, with `public_uploads`.
        case publicUploads

        func keys(_ secret: String) -> TokenKeys {
            if self == .absent { return TokenKeys() }
            return TokenKeys(key: secret, lifetime: 60, isRequired: self != .optional)
        }
    }

    enum Sender: CaseIterable {
        /// Without a white list: this machine, anyone under `-insecure`, and another machine.
        case local, insecure, remote
        /// With a white list.
        case listed, unlisted

        var isAdmitted: Bool { self != .remote && self != .unlisted }
    }

    enum Token: CaseIterable {
        case absent, client, server, limited, otherFile, otherKey, expired, malformed

        func text(signedWith secret: String) -> String? {
            let keys = Key.required.keys(self == .otherKey ? "another" : secret)
            return switch self {
            case .absent: nil
            case .client, .otherKey: keys.sign(file, now: now)
            case .server: keys.sign(file, for: .server, now: now)
            case .limited: keys.sign(uploadOf: file, limits, now: now)
            case .otherFile: keys.sign("9,0100000001", now: now)
            case .expired: keys.sign(file, now: now - 65)
            case .malformed: "abc"
            }
        }

        /// The reason that is given if the token is invalid for a request for its file.
        var fault: TokenError? {
            switch self {
            case .client, .server: nil
            case .absent: .missing
            case .limited: .uploadOnly
            case .otherFile: .otherFile
            case .otherKey: .signature
            case .expired: .expired(seconds: 5)
            case .malformed: .malformed
            }
        }
    }

    /// One combination of a server's settings and a caller.
    struct Setting: CustomStringConvertible {
        let write, read: Key
        let sender: Sender

        static let all = Key.allCases.flatMap { write in
            [Key.absent, .optional, .required].flatMap { read in
                Sender.allCases.map { Setting(write: write, read: read, sender: $0) }
            }
        }

        var description: String { "write key \(write), read key \(read), caller \(sender)" }

        var policy: AccessPolicy {
            let hasList = sender == .listed || sender == .unlisted
            var policy = AccessPolicy(
                whiteList: hasList ? ["198.51.100.0/24"].compactMap { IPNetwork($0) } : [])
            policy.isInsecure = sender == .insecure
            policy.writeTokens = write.keys("write")
            policy.readTokens = read.keys("read")
            policy.takesPublicUploads = write == .publicUploads
            return policy
        }

        var caller: Caller {
            switch sender {
            case .local: Caller("127.0.0.1")
            case .listed: Caller("198.51.100.7")
            case .insecure, .remote, .unlisted: Caller("203.0.113.7")
            }
        }
    }

    private static let file = "3,01637037d6"
    private static let now = 1_800_000_000.0
    private static let limits = UploadLimits(maxBytes: 100)

    private func request(_ line: String, _ header: String = "", token: String?) throws
        -> HTTPRequest
    {
        let authorization = token.map { "Authorization: Bearer \($0)\r\n" } ?? ""
        let head = "\(line) HTTP/1.1\r\nHost: a\r\n\(header)\(authorization)\r\n"
        var request: HTTPRequest?
        if case .head(let parsed, _) = HTTPHeadParser.parse(ByteBuffer(string: head)) {
            request = parsed
        }
        return try #require(request)
    }

    /// Returns the cell for a request, and checks the limits and reasons that the letters omit.
    private func cell(
        _ setting: Setting, _ permission: Permission, _ line: String, _ header: String = "",
        fileID: String? = nil, isUpload: Bool = false
    ) throws -> String {
        let namesFile = line.contains("/" + Self.file) || fileID != nil
        return try Token.allCases.map { token -> String in
            let text = token.text(signedWith: permission == .read ? "read" : "write")
            let decision = AccessRequest(
                request: try request(line, header, token: text), caller: setting.caller,
                permission: permission, fileID: fileID, isUpload: isUpload
            ).decide(under: setting.policy, at: Self.now)
            switch decision {
            case .granted(nil): return "+"
            case .granted(let limits?):
                #expect(limits == Self.limits)
                return "L"
            case .tolerated(let error), .refused(.invalidToken(let error)):
                #expect(error == token.fault || !namesFile, "\(setting), token \(token)")
                return decision == .tolerated(error) ? "t" : "T"
            case .refused(.untrustedCaller): return "C"
            }
        }.joined()
    }

    @Test func writes() throws {
        let path = "/" + Self.file
        let epoch = "x-change-epoch: 1\r\n"
        for setting in Setting.all {
            // The columns are uploads (plain, manifest, replicated), deletes (the same three), a
            // batch delete and an undelete.
            let expected =
                switch (setting.write, setting.sender, setting.read) {
                case (.absent, .local, _), (.absent, .insecure, _), (.absent, .listed, _):
                    "++++++++ ++++++++ ++++++++ ++++++++ ++++++++ ++++++++ ++++++++ ++++++++"
                case (.optional, .local, _), (.optional, .insecure, _), (.optional, .listed, _):
                    "t++Ltttt t++Ltttt t++Ltttt t++ttttt t++ttttt t++ttttt tttttttt t++ttttt"
                case (_, .local, _), (_, .insecure, _), (_, .listed, _):
                    "T++LTTTT T++LTTTT T++LTTTT T++TTTTT T++TTTTT T++TTTTT TTTTTTTT T++TTTTT"
                case (.absent, _, _), (.optional, _, _), (.required, .unlisted, _):
                    "CCCCCCCC CCCCCCCC CCCCCCCC CCCCCCCC CCCCCCCC CCCCCCCC CCCCCCCC CCCCCCCC"
                case (.publicUploads, .unlisted, _):
                    "TCCLTTTT TCCLTTTT TCCLTTTT CCCCCCCC CCCCCCCC CCCCCCCC CCCCCCCC CCCCCCCC"
                case (_, .remote, _):
                    "T++LTTTT TC+LTTTT TC+LTTTT T++TTTTT TC+TTTTT TC+TTTTT TTTTTTTT T++TTTTT"
                }
            let cells = try [
                cell(setting, .write, "POST \(path)", isUpload: true),
                cell(setting, .write, "POST \(path)?cm=true", isUpload: true),
                cell(setting, .write, "POST \(path)", epoch, isUpload: true),
                cell(setting, .write, "DELETE \(path)"),
                cell(setting, .write, "DELETE \(path)?cm=true"),
                cell(setting, .write, "DELETE \(path)", epoch),
                cell(setting, .write, "POST /delete?fid=\(Self.file)"),
                cell(setting, .write, "POST /undelete?fid=\(Self.file)", fileID: Self.file),
            ]
            #expect(cells.joined(separator: " ") == expected, "\(setting)")
            // The service grants such writes without asking for a decision.
            if AccessControl(setting.policy).admitsWithoutToken(setting.caller) {
                #expect(cells.allSatisfy { $0 == "++++++++" }, "\(setting)")
            }
        }
    }

    @Test func readsDependOnlyOnTheReadKey() throws {
        let expected: [Key: String] = [
            .absent: "++++++++", .optional: "t++ttttt", .required: "T++TTTTT",
        ]
        for setting in Setting.all {
            let cells = try [
                cell(setting, .read, "GET /\(Self.file)"),
                cell(setting, .read, "GET /\(Self.file)?cm=true", "x-change-epoch: 1\r\n"),
            ]
            #expect(cells.allSatisfy { $0 == expected[setting.read] }, "\(setting): \(cells)")
        }
    }

    @Test func otherRoutesIgnoreTokens() throws {
        for setting in Setting.all {
            #expect(try cell(setting, .anyone, "GET /status") == "++++++++", "\(setting)")
            let admin = try cell(setting, .admin, "GET /deleted?volume=3")
            #expect(admin == (setting.sender.isAdmitted ? "++++++++" : "CCCCCCCC"), "\(setting)")
        }
    }

    /// Here, `-` means that a deleted file is treated as absent.
    @Test func writersWhoMayReadDeletedFiles() throws {
        for setting in Setting.all {
            let expected =
                switch (setting.write, setting.sender) {
                case (_, .local), (_, .insecure), (_, .listed): "++++++++"
                case (.required, .remote), (.publicUploads, .remote): "-++-----"
                case (_, .remote), (_, .unlisted): "--------"
                }
            let letters = try Token.allCases.map { token -> String in
                let read = try request("GET /\(Self.file)", token: token.text(signedWith: "write"))
                return AccessRequest(request: read, caller: setting.caller, permission: .write)
                    .isFromWriter(under: setting.policy, at: Self.now) ? "+" : "-"
            }
            #expect(letters.joined() == expected, "\(setting)")
        }
    }
}
