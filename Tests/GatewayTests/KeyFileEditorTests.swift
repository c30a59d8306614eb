import Testing

@testable import Gateway

/// An edit of a key file changes one key, and no other byte.
@Suite struct KeyFileEditorTests {
    private static let now: Int64 = 1_800_000_000
    private static let compact = #"""
        {"note":"a \" ] , : { \\","identities":[{"name":"ops",\#
        "credentials":[{"accessKey":"${ID}","secretKey":"x${SECRET}"}],"actions":["Admin"]},\#
        {"comment":"é 😀","name":"app",\#
        "credentials":[{"access_key":"OLD","secret_key":"old-secret","tag":1.50}],\#
        "actions":["Read:pics"]}],"z":[1e2]}
        """#
    private static let indented = compact.replacing(#",""#, with: ",\n\t\"")
        .replacing("[{", with: "[\n\t{").replacing("},{", with: "} ,\n\t{")

    private static func encode(_ text: String, as form: String) -> [UInt8] {
        switch form {
        case "bom": [0xEF, 0xBB, 0xBF] + text.utf8
        case "crlf": Array(text.replacing("\n", with: "\r\n").utf8) + [0x0D, 0x0A]
        case "latin1": Array(text.utf8).replacing([0xC3, 0xA9], with: [0xE9])
        case "utf16le": ([0xFEFF] + text.utf16).flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
        case "utf16be": ([0xFEFF] + text.utf16).flatMap { [UInt8($0 >> 8), UInt8($0 & 0xFF)] }
        case "utf32":
            text.unicodeScalars.flatMap { scalar in
                [0, 8, 16, 24].map { UInt8(truncatingIfNeeded: scalar.value >> $0) }
            }
        // Half of a surrogate pair is invalid, and must stay all the same.
        case "broken16": encode(text, as: "utf16le").replacing([0xE9, 0], with: [0, 0xD8])
        default: Array(text.utf8)
        }
    }

    private static let forms = [
        "utf8", "bom", "crlf", "latin1", "utf16le", "utf16be", "utf32", "broken16",
    ]

    private func key(_ accessKey: String = "NEW") throws -> Credential {
        try Credential(accessKey: accessKey, secretKey: "new-secret")
    }

    private func editor(_ identities: String...) throws -> KeyFileEditor {
        try KeyFileEditor(Array(#"{"identities": [\#(identities.joined(separator: ", "))]}"#.utf8))
    }

    private func identity(_ name: String, _ keys: String..., more: String = "") -> String {
        let credentials = keys.map { #"{"accessKey": "\#($0)", "secretKey": "secret"}"# }
        let list = credentials.joined(separator: ", ")
        return #"{"name": "\#(name)", \#(more)"credentials": [\#(list)], "actions": ["Read"]}"#
    }

    /// Reads the result as a gateway with the variables does.
    private func gateway(_ editor: KeyFileEditor) throws -> KeyFile {
        try KeyFile(json: JSONSource(editor.bytes).text) { "value-of-\($0)" }
    }

    private func refusal(_ body: () throws -> Void) -> String {
        do { try body() } catch { return "\(error)" }
        return "accepted"
    }

    @Test(arguments: [compact, indented], forms)
    func aDeleteUndoesACreation(text: String, form: String) throws {
        let bytes = Self.encode(text, as: form)
        var editor = try KeyFileEditor(bytes)
        let name = #"né "w" \"#
        _ = try editor.create(name, key(), KeyActions(KeyActions.usual, on: ["shop"]))
        let keys = try gateway(editor).keys
        #expect(Set(keys.keys) == ["value-of-ID", "OLD", "NEW"])
        #expect(keys["NEW"]?.identity.name == name)
        #expect(
            keys["NEW"]?.identity.grants.map(\.description) == [
                "Read:shop/*", "Write:shop/*", "List:shop/*",
            ])
        _ = try editor.delete(KeyChoice(name))
        #expect(editor.bytes == bytes)
    }

    @Test(arguments: [compact, indented], forms)
    func aRotationReplacesTwoValues(text: String, form: String) throws {
        var editor = try KeyFileEditor(Self.encode(text, as: form))
        _ = try editor.rotate(KeyChoice("app"), to: key(), now: Self.now, keepingUntil: nil)
        let wanted = text.replacing("OLD", with: "NEW").replacing("old-secret", with: "new-secret")
        #expect(editor.bytes == Self.encode(wanted, as: form))
    }

    @Test(arguments: forms)
    func theOldKeyOfAGracefulRotationExpires(form: String) throws {
        var editor = try KeyFileEditor(Self.encode(Self.indented, as: form))
        for (name, end) in [("NEW", Self.now + 60), ("NEWER", Self.now + 90)] {
            _ = try editor.rotate(
                KeyChoice("app"), to: key(name), now: Self.now, keepingUntil: end)
        }
        let keys = try gateway(editor).keys
        #expect(
            ["OLD", "NEW", "NEWER"].map { keys[$0]?.identity.expiresAt } == [
                Self.now + 60, Self.now + 90, .max,
            ])
        #expect(try editor.delete(KeyChoice("OLD")).map(\.accessKey) == ["OLD"])
        #expect(editor.keys.map(\.accessKey) == ["${ID}", "NEW", "NEWER"])
    }

    @Test func aRotationCanGiveOnlyTheNewKeyALaterEnd() throws {
        var editor = try editor()
        let actions = try KeyActions(KeyActions.admin, on: [])
        _ = try editor.create("a", key("OLD"), actions, expiresAt: Self.now + 10)
        _ = try editor.rotate(
            KeyChoice("a"), to: key(), now: Self.now, keepingUntil: Self.now + 99,
            expiresAt: Self.now + 500)
        #expect(editor.keys.map(\.expiresAt) == [Self.now + 10, Self.now + 500])
    }

    @Test func aRotationRefusesAnEndThatItsIdentityWouldCutShort() throws {
        let text = #"""
            {"identities": [{"name": "a", "expiration": "2090-01-01T00:00:00Z", "actions": ["Admin"],
              "credentials": [{"accessKey": "OLD", "secretKey": "old-secret"}]}]}
            """#
        var editor = try KeyFileEditor(Array(text.utf8))
        let message = refusal {
            _ = try editor.rotate(
                KeyChoice("a"), to: key(), now: Self.now, keepingUntil: nil, expiresAt: 1 << 32
            )
        }
        #expect(message.contains("earlier") && editor.bytes == Array(text.utf8))
    }

    @Test func aRotationNeverProlongsAKey() throws {
        var editor = try editor()
        let actions = try KeyActions(KeyActions.admin, on: [])
        _ = try editor.create("a", key("OLD"), actions, expiresAt: Self.now + 10)
        _ = try editor.rotate(
            KeyChoice("a"), to: key(), now: Self.now, keepingUntil: Self.now + 99)
        #expect(editor.keys.map(\.expiresAt) == [Self.now + 10, Self.now + 10])
    }

    @Test func aKeyFromVariablesIsListedButNotRotated() throws {
        var editor = try KeyFileEditor(Array(Self.compact.utf8))
        #expect(editor.keys[0].accessKey == "${ID}" && editor.keys[0].isOn)
        let message = refusal {
            _ = try editor.rotate(KeyChoice("ops"), to: key(), now: 0, keepingUntil: nil)
        }
        #expect(message.contains("ID, SECRET") && editor.bytes == Array(Self.compact.utf8))
    }

    @Test func oneOfSeveralKeysMustBeNamed() throws {
        var editor = try editor(identity("a", "a", "K2"), identity("b", "K3"))
        let message = refusal {
            _ = try editor.rotate(KeyChoice(name: "a"), to: key(), now: 0, keepingUntil: nil)
        }
        #expect(message.contains("-accessKey=a or -accessKey=K2"))
        _ = try editor.rotate(KeyChoice("K2"), to: key(), now: 0, keepingUntil: nil)
        _ = try editor.delete(KeyChoice("a", accessKey: "a"))
        #expect(editor.keys.map(\.accessKey) == ["NEW", "K3"])
        _ = try editor.delete(KeyChoice("NEW"))
        #expect(editor.keys.map(\.name) == ["b"])
    }

    @Test(arguments: [["x", "K2"], ["K2"]])
    func aWordThatFitsTwoThingsIsRefused(keys: [String]) throws {
        var editor =
            try keys.count == 2
            ? editor(identity("x", keys[0], keys[1]), identity("b", "K3"))
            : editor(identity("x", keys[0]), identity("b", "x"), identity("c", "K3"))
        let before = editor.bytes
        let word = KeyChoice("x")
        for message in [
            refusal { _ = try editor.keys(of: word) }, refusal { _ = try editor.delete(word) },
            refusal { _ = try editor.disable(word) },
            refusal { _ = try editor.enable(word, now: 0) },
            refusal { _ = try editor.rotate(word, to: key(), now: 0, keepingUntil: nil) },
        ] {
            #expect(message.contains("-name=x ") && message.contains("-accessKey=x "))
        }
        #expect(editor.bytes == before)
        #expect(try editor.keys(of: KeyChoice(name: "x")).compactMap(\.accessKey) == keys)
        #expect(try editor.delete(KeyChoice(accessKey: "x")).map(\.accessKey) == ["x"])
        #expect(editor.keys.map(\.accessKey) == ["K2", "K3"])
    }

    @Test func aNameThatIsItsOnlyAccessKeyIsOneThing() throws {
        var editor = try editor(identity("x", "x"), identity("b", "K3"))
        #expect(try editor.delete(KeyChoice("x")).count == 1)
    }

    @Test(arguments: [compact, indented], forms)
    func enablingUndoesDisabling(text: String, form: String) throws {
        let bytes = Self.encode(text, as: form)
        var editor = try KeyFileEditor(bytes)
        for _ in 0..<2 { _ = try editor.disable(KeyChoice("app")) }
        #expect(try Array(gateway(editor).keys.keys) == ["value-of-ID"])
        _ = try editor.enable(KeyChoice("OLD"), now: Self.now)
        #expect(editor.bytes == bytes)
    }

    @Test func aKeyThatWasDisabledByItselfOutlastsThePauseOfItsName() throws {
        var editor = try editor(identity("a", "K1", "K2", more: #""disabled": false, "#))
        _ = try editor.disable(KeyChoice("K1"))
        #expect(try editor.disable(KeyChoice("a")).map(\.isOn) == [false, false])
        #expect(refusal { _ = try editor.enable(KeyChoice("K2"), now: 0) }.contains("-name=a"))
        #expect(try editor.enable(KeyChoice("a"), now: 0).map(\.isOn) == [false, true])
        #expect(try editor.enable(KeyChoice("K1"), now: 0).map(\.isOn) == [true])
    }

    @Test(arguments: [
        (#""status": "Inactive", "enabled": false, "#, "accepted"),
        (#""disabled": true, "readOnly": true, "#, "switches it off"),
        (#""disabled": true, "expiration": "2020-01-01", "#, "has expired"),
    ])
    func aKeyIsEnabledOnlyIfItThenWorks(fields: String, result: String) throws {
        var editor = try editor(identity("a", "K1", more: fields))
        #expect(refusal { _ = try editor.enable(KeyChoice("a"), now: Self.now) }.contains(result))
        #expect(editor.keys[0].isOn == (result == "accepted"))
    }

    @Test func anUnfilledTextDoesNotKeepKeysFromBeingDeleted() throws {
        var editor = try editor(identity("a", "<key>"), identity("b", "K2"), identity("c", "K3"))
        for name in ["b", "a"] { _ = try editor.delete(KeyChoice(name)) }
        #expect(try Array(gateway(editor).keys.keys) == ["K3"])
    }

    @Test func aNameStandsForAllItsIdentities() throws {
        var editor = try editor(identity("a", "K1", "K2"), identity("b", "K3"), identity("a", "K4"))
        #expect(try editor.delete(KeyChoice("a")).count == 3)
        #expect(try Array(gateway(editor).keys.keys) == ["K3"])
    }

    @Test func aDeleteNeverRevivesAnotherKey() throws {
        var editor = try editor(
            identity("a", "K1"), identity("b", "K1", more: #""disabled": true, "#))
        #expect(editor.keys.map(\.isOn) == [false, false])
        #expect(refusal { _ = try editor.delete(KeyChoice("b")) }.contains("contradict"))
    }

    @Test func theLastKeyStays() throws {
        var editor = try editor(identity("a", "K1", "K2"))
        #expect(
            refusal { _ = try editor.delete(KeyChoice("a")) }.contains("another key first"))
        #expect(editor.keys.count == 2)
    }

    @Test(arguments: [
        ("a", "NEW", "has a key a already"), ("b", "KEY", "belongs to a"),
        ("anonymous", "NEW", "unsigned"), ("", "NEW", "1 to 128"), ("b\n", "NEW", "one line"),
        ("b", "a${X", "without a space or ${"), ("b", "${X}", "filled in"),
        ("b", "<your-key>", "filled in"), ("b", "a,b", "comma"),
    ])
    func aCreationIsRefused(name: String, accessKey: String, reason: String) throws {
        var editor = try editor(identity("a", "KEY"))
        let actions = try KeyActions(KeyActions.admin, on: [])
        #expect(refusal { _ = try editor.create(name, key(accessKey), actions) }.contains(reason))
    }

    @Test(arguments: ["", " \n", #"{"identities": [ ]}"#])
    func aFileWithoutKeysGetsItsFirst(text: String) throws {
        var editor = try KeyFileEditor(Array(text.utf8))
        _ = try editor.create("a", key(), KeyActions(KeyActions.admin, on: []))
        #expect(try Array(gateway(editor).keys.keys) == ["NEW"])
    }

    @Test(arguments: ["{", "[]", "{}", #"{"identities": [{"name": "a", "actions": ["Fly"]}]}"#])
    func aFileThatTheGatewayRefusesIsNotEdited(text: String) {
        #expect(throws: KeyRing.Invalid.self) { try KeyFileEditor(Array(text.utf8)) }
    }

    @Test func actionsReachAllBucketsOnlyIfAsked() throws {
        #expect(try KeyActions(["read", "List"], on: ["*"]).all == ["Read", "List"])
        #expect(try KeyActions(["Read:pics/a*"], on: []).all == ["Read:pics/a*"])
        for (actions, scopes) in [
            (["Read"], []), (["Fly"], ["pics"]), (["Read"], ["Pics"]), (["Read"], ["pics/"]),
            (["Read:pics"], ["shop"]),
        ] {
            #expect(throws: KeyRing.Invalid.self) { try KeyActions(actions, on: scopes) }
        }
    }
}
