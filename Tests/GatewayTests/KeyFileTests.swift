import BucketMessages
import Model
import Testing

@testable import Gateway

/// What the gateway makes of each part of a key file.
@Suite struct KeyFileTests {
    private static let variables = [
        "ID": "from-env", "SECRET": "s3cr3t", "EMPTY": "", "LINE": "abc\n", "UNFILLED": "$(SECRET)",
    ]
    /// The Unix second of 2027-06-30T16:00:00Z.
    private static let june: Int64 = 1_814_371_200

    /// Returns a file with the identity `app`; the other arguments are JSON that is added at that level.
    private func text(
        identity: String = "", credential: String = "", top: String = "", key: String = "key",
        secret: String = "s3cr3t", actions: String = #""Read""#
    ) -> String {
        func added(_ fields: String) -> String { fields.isEmpty ? "" : ", \(fields)" }
        return """
            {"identities": [{"name": "app", "actions": [\(actions)], "credentials": [
              {"accessKey": "\(key)", "secretKey": "\(secret)"\(added(credential))}]\(added(identity))}]\(added(top))}
            """
    }

    private func read(_ json: String) throws(KeyRing.Invalid) -> KeyFile {
        try KeyFile(json: json) { Self.variables[$0] }
    }

    /// Reads a field once in the identity, and once in its credential.
    private func atBothLevels(_ field: String) throws -> [KeyFile] {
        try [read(text(identity: field)), read(text(credential: field))]
    }

    private func quotedName(of field: String) -> String { String(field.prefix { $0 != ":" }) }

    @Test(arguments: [
        #""disabled": true"#, #""Disabled": true"#, #""disabled": "yes""#, #""enabled": false"#,
        #""enabled": 0"#, #""Enabled": "False""#, #""isActive": false"#, #""is_enabled": false"#,
        #""revoked": true"#, #""status": "Inactive""#, #""status": "disabled""#,
        #""Status": "off""#,
        #""state": "SUSPENDED""#, #""disabled": false, "disabled": true"#,
        #""disabled": true, "buckets": []"#, #""banned": true"#, #""accountStatus": "off""#,
    ])
    func thePlainWaysDisableAKeyAndAreNoProblem(field: String) throws {
        for file in try atBothLevels(field) {
            #expect(file.keys.isEmpty && file.disabledKeys == ["key"])
            #expect(file.findings.map(\.kind) == [.obeyed])
        }
    }

    @Test(arguments: [
        #""resources": ["buckets/public/*"]"#, #""buckets": []"#, #""bucket": "a""#,
        #""prefix": "a/""#,
        #""allowedIPs": ["10.0.0.0/8"]"#, #""source_ip": "10.0.0.1""#, #""IPs": []"#,
        #""readOnly": true"#,
        #""read-only": "true""#, #""canWrite": false"#, #""policy": {}"#, #""Condition": {}"#,
        #""deny": ["Write"]"#,
        #""permissions": "r""#, #""scope": "a""#, #""notBefore": "2027-01-01""#, #""ttl": 3600"#,
        #""maxSize": 1"#,
        #""Actions": ["List"]"#, #""options": {"enabled": false}"#, #""rules": [{"paths": ["a"]}]"#,
        #""status": "pending""#, #""enabled": "later""#, #""expiration": "30.06.2027""#,
        #""expiration": "2027-02-30""#, #""expiration": 3600"#, #""expires_in": 60"#,
        #""disbaled": true"#, #""enabeld": false"#, #""startDate": "2030-01-01""#,
        #""homeDir": "a""#,
    ])
    func aRestrictionThatCannotBeObeyedSwitchesTheKeyOffAndIsQuoted(field: String) throws {
        for file in try atBothLevels(field) {
            #expect(file.keys.isEmpty)
            #expect(file.findings.map(\.kind) == [.switchedOff])
            #expect(file.findings.first?.text.contains(quotedName(of: field)) == true)
        }
    }

    @Test(arguments: [
        #""comment": "expires soon""#, #""_comment": "a""#, #""//": "a""#, #""description": "a""#,
        #""owner": "a""#,
        #""email": "a@example.org""#, #""createdAt": 1.5e300"#, #""lastAccess": "a""#,
        #""expiry_note": "a""#,
        #""account": {"id": "a", "displayName": "A", "emailAddress": "a@example.org"}"#,
        #""isStatic": true"#,
        #""serviceAccountIds": ["a"]"#, #""tags": [{"key": "bucket", "value": "a"}]"#,
        #""readOnly": false"#,
        #""comment": "C:\path""#, #""phone": 0123"#, #""owners": ["a",]"#,
        #""shipping": "a""#, #""recipient": "a""#,
        #""x": \#(String(repeating: "[", count: 99) + String(repeating: "]", count: 99))"#,
    ])
    func aRemarkIsNamedAndChangesNothing(field: String) throws {
        for file in try atBothLevels(field) {
            #expect(file.keys["key"]?.identity.expiresAt == .max)
            #expect(file.findings.map(\.kind) == [.ignored])
            #expect(file.findings.first?.text.contains(quotedName(of: field)) == true)
        }
    }

    @Test(arguments: [
        #""disabled": false"#, #""enabled": true"#, #""status": "Active""#, #""status": """#,
        #""expiration": 0"#,
        #""expiration": null"#, #""resources": null"#, #""policyNames": []"#,
        #""accountStatus": "on""#, #""expires": false"#, #""expiration": "1970-01-01T00:00:00Z""#,
        #""expiration": "0001-01-01T00:00:00Z""#,
    ])
    func aFieldThatLimitsNothingNeedsNoWord(field: String) throws {
        for file in try atBothLevels(field) {
            #expect(file.keys.count == 1 && file.findings.isEmpty)
        }
    }

    @Test(arguments: [
        (#""expiration": "2027-06-30T16:00:00Z""#, june),
        (#""Expiration": "2027-06-30T18:00:00.123+02:00""#, june),
        (#""expiresAt": "2027-06-30 16:00""#, june),
        (#""valid_until": "2027-06-30T10:30:00-0530""#, june),
        (#""expires": "2027-06-30""#, june - 16 * 3600), (#""expiration": 1814371200"#, june),
        (#""expiration": "1814371200""#, june), (#""expiry": 1814371200000"#, june),
        (#""expiration": "2030-01-01", "expiration": 1814371200"#, june),
    ])
    func anExpirationIsObeyed(field: String, second: Int64) throws {
        for file in try atBothLevels(field) {
            #expect(file.keys["key"]?.identity.expiresAt == second)
        }
    }

    @Test func aSecondValueOfAKnownFieldSwitchesTheKeyOff() throws {
        for json in [
            text(identity: #""actions": ["List"]"#), text(credential: #""secret_key": "new""#),
        ] {
            let file = try read(json)
            #expect(file.keys.isEmpty && file.findings.map(\.kind) == [.switchedOff])
        }
        #expect(try read(text(identity: #""actions": ["Read"]"#)).keys.count == 1)
    }

    @Test(
        arguments: [
            (
                #""name": "old", "credentials": [{"accessKey": "key", "secretKey": "s3cr3t"}]"#,
                KeyFinding.Kind.switchedOff
            ),
            (
                #""name": "old", "credentials": [{"accessKey": "key", "secretKey": "${GONE}"}]"#,
                .switchedOff
            ),
            (#""name": "app""#, .switchedOff),
            (
                #""name": "app", "credentials": [{"accessKey": "key", "secretKey": "older"}]"#,
                .ineffective
            ),
            (
                #""name": "app", "credentials": [{"accessKey": "older", "secretKey": "older"}]"#,
                .obeyed
            ),
        ] as [(String, KeyFinding.Kind)])
    func aKeyThatAnotherEntryDisablesDoesNotWork(fields: String, kind: KeyFinding.Kind) throws {
        let file = try read(text().dropLast(2) + #", {"disabled": true, \#(fields)}]}"#)
        #expect(file.keys.isEmpty == (kind == .switchedOff))
        #expect(file.findings.last?.kind == kind)
    }

    @Test(arguments: [
        "$SECRET", "%SECRET%", "$(SECRET)", "{{ secret }}", "<your-key>", "${MY-SECRET}",
        "${SECRET", "${1}", "${}", "${ID}${", "${UNFILLED}", "'hidden'", "hidden ", "",
    ])
    func aFlawedKeyStopsTheStartAndIsSwitchedOffByAReload(flawed: String) throws {
        for json in [text(key: flawed), text(secret: flawed)] {
            let error = #expect(throws: KeyRing.Invalid.self) { try read(json) }
            #expect(error?.description.contains(#"key 1 of identity "app""#) == true)
            #expect(error?.description.contains("hidden") == false)
            let file = try KeyFile(json: json, for: .reload) { Self.variables[$0] }
            #expect(file.keys.isEmpty && file.findings.map(\.kind) == [.switchedOff])
        }
    }

    @Test func aGatewaySaysWhetherItAcceptsAKey() throws {
        let json = text(credential: #""expiration": \#(Self.june)"#, key: "${ID}")
        let ring = try KeyRing(json: json) { Self.variables[$0] }
        func accepts(_ mark: String, end: Int64 = 0, at now: Int64 = 1) -> Bool {
            ring.accepts(KeyQuestion(marks: ["other", mark], end: end), at: now)
        }
        for mark in [
            KeyMark.of(name: "app"), KeyMark.of(accessKey: "from-env"),
            KeyMark.of(accessKey: "${ID}"), KeyMark.of(accessKey: "from-env", secret: "s3cr3t"),
        ] {
            #expect(accepts(mark) && accepts(mark, end: Self.june - 1))
            #expect(!accepts(mark, end: Self.june) && !accepts(mark, at: Self.june))
        }
        #expect(!accepts(KeyMark.of(accessKey: "app")) && !accepts(KeyMark.of(name: "anonymous")))
        #expect(!accepts(KeyMark.of(accessKey: "from-env", secret: "other")))
        // The key of the environment has no name that a key file could mean.
        let question = KeyQuestion(marks: [KeyMark.of(name: "admin")])
        #expect(!KeyRing(accessKey: "a", secret: "b").accepts(question, at: 1))
    }

    @Test func variablesAreFilledInAndNeverWorkAsKeys() throws {
        let file = try read(text(key: "${ID}", secret: "a${SECRET}$ID${ID}"))
        #expect(file.keys.mapValues(\.secret) == ["from-env": "as3cr3t$IDfrom-env"])
        #expect(try read(text(credential: #""enabled": false"#, secret: "${UNSET}")).keys.isEmpty)
    }

    @Test(arguments: ["UNSET", "EMPTY", "LINE"]) func anUnusableVariableIsAnErrorThatNamesIt(
        name: String
    ) {
        let error = #expect(throws: KeyRing.Invalid.self) { try read(text(secret: "${\(name)}")) }
        #expect(error?.description.contains(name) == true)
    }

    @Test(
        arguments: [
            ("Read:a,b", KeyFinding.Kind.ineffective), ("Read: pics", .ineffective),
            ("Read:Pics*", .ineffective),
            ("Read:arn:aws:s3:::pics/*", .ineffective), ("Read:ab", .ineffective),
            ("Tagging", nil),
            ("PutObjectRetention:pics", .ignored), ("Read:pics/a", .obeyed),
            ("Admin:pics/*", .obeyed),
            ("Read:p*", nil), ("Read:a.*", nil), ("Read:*/a/*", nil), ("Admin:pics", nil),
            ("Admin:pics/a/*", nil),
        ] as [(String, KeyFinding.Kind?)])
    func anActionThatDiffersFromItsLooksIsNamed(action: String, kind: KeyFinding.Kind?) throws {
        let findings = try read(text(actions: "\"\(action)\"")).findings
        #expect(findings.map(\.kind) == [kind].compactMap(\.self))
        #expect(findings.allSatisfy { $0.text.contains(action) })
    }

    @Test(arguments: [
        (#""serviceAccounts": [{"parentUser": "app"}]"#, KeyFinding.Kind.ineffective),
        (#""accounts": [{}]"#, .ignored),
        (#""groups": [{"name": "a"}]"#, .ignored), (#""policies": [{}]"#, .ineffective),
        (#""kms": {}"#, .ignored),
        (#""identities": []"#, .ineffective),
    ])
    func everyOtherSectionIsNamed(field: String, kind: KeyFinding.Kind) throws {
        let file = try read(text(top: field))
        #expect(file.keys.count == 1 && file.findings.map(\.kind) == [kind])
        #expect(file.findings.first?.text.contains(quotedName(of: field)) == true)
    }

    @Test func onlyTheLastAnonymousCountsAndItCanExpire() throws {
        func ring(_ last: String) throws -> KeyRing {
            try KeyRing(
                json:
                    #"{"identities": [{"name": "anonymous", "actions": ["Admin"]}, {"actions": ["Read"], \#(last)}]}"#
            ) { _ in nil }
        }
        let expiring = try ring(#""name": "anonymous", "expiration": \#(Self.june)"#)
        #expect(expiring.anonymous(at: Self.june - 1).grants.map(\.right) == [.read])
        #expect(expiring.anonymous(at: Self.june).grants.isEmpty)
        #expect(expiring.findings.contains { $0.kind == .ineffective })
        #expect(
            try ring(#""name": "anonymous", "resources": ["a"]"#).anonymous(at: 0).grants.isEmpty)
        #expect(
            try ring(#""name": "Anonymous""#).findings.first?.text.contains(#""Anonymous""#) == true
        )
    }

    @Test(arguments: [
        ("{", "not valid JSON"), ("[]", "the file has the wrong type"),
        ("{}", ".identities is missing"),
        (#"{"identities": []}"#, "no identity"),
        (#"{"identities": [{}]}"#, ".identities[0].name is missing"),
        (
            #"{"identities": [{"name": "a", "actions": "Read"}]}"#,
            ".identities[0].actions has the wrong type"
        ),
        (#"{"identities": [{"name": "a", "actions": ["Reed"]}]}"#, #""Reed""#),
        (#"{"identities": [{"name": "a", "policy_names": ["p"]}]}"#, "policyNames"),
        (#"{"identities": [{"name": "a"}], "groups": [{"policyNames": ["p"]}]}"#, "policyNames"),
        (
            #"{"identities": [{"name": "a", "credentials": [{"access_key": "k"}]}]}"#,
            ".credentials[0].secretKey is missing"
        ),
    ])
    func anInvalidFileIsRefusedWithItsPlace(json: String, reason: String) {
        let error = #expect(throws: KeyRing.Invalid.self) { try read(json) }
        #expect(error?.description.contains(reason) == true)
    }

    @Test func theDigestFollowsWhatTheKeysAllowAndNothingElse() throws {
        func digest(_ json: String) throws -> UInt32 {
            try KeyRing(json: json) { Self.variables[$0] }.digest
        }
        let same = [
            text(actions: #""Read", "List""#),
            text(identity: #""note": 1"#, secret: "${SECRET}", actions: #""List", "Read:*""#),
        ]
        #expect(try Set(same.map(digest)).count == 1)
        let different = [
            text(), text(key: "other"), text(secret: "other"), text(actions: #""Read:pics""#),
            text(credential: #""enabled": false"#), text(identity: #""expires": "2027-06-30""#),
            String(text().dropLast(2)) + #", {"name": "anonymous", "actions": ["Read"]}]}"#,
        ]
        #expect(try Set(different.map(digest)).count == different.count)
    }
}
