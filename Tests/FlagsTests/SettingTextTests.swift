import Flags
import Testing

/// Which names, keys and secrets cannot be what their author meant.
@Suite struct SettingTextTests {
    @Test(arguments: [
        "$NAME", "$s3_secret", "$secret", "${NAME}", "${NAME:-default}", "$(NAME)", "$(cat key)",
        "app-$(NAME)", "app-${NAME}", "{{ name }}", "{{ .Values.s3.key | quote }}", "a{{name}}",
        "${{ secrets.KEY }}", "<your-key>", "<its secret key>", "<ACCESS_KEY_ID>", "<no value>",
        "<accessKeyID>", "<%= @key %>", "%NAME%", "%(name)s", "%{name}", "#{name}", "#{NAME}#",
        "{secret_key}", "[your key]", "((name))", "__NAME__", "@NAME@", "$env:NAME", "...", "…",
        "********", "CHANGE_ME", "changeme", "YOUR_SECRET_KEY", "your-key-here", "ENC[AES256,data]",
    ])
    func anUnfilledTextIsFound(text: String) {
        for kind in [SettingText.Kind.name, .accessKey, .secret] {
            #expect(SettingText.flaw(of: text, as: kind)?.contains("filled in") == true)
        }
    }

    @Test(arguments: [
        ("", "empty"), ("hidden\n", "line break"), (" hidden", "space"), ("hidden\u{A0}", "space"),
        ("\u{FEFF}hidden", "remove"), ("hid\nden", "line break"), ("hid\u{200B}den", "invisible"),
        ("hid\u{FFFD}den", "UTF-8"), ("\"hidden\"", "quotes"), ("'hidden'", "quotes"),
        ("“hidden”", "quotes"),
    ])
    func aFlawIsNamedWithoutTheText(text: String, reason: String) throws {
        let flaw = try #require(SettingText.flaw(of: text, as: .secret))
        #expect(flaw.contains(reason) && !flaw.contains("hid"))
    }

    @Test(arguments: [
        "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", "pa$$word", "$uperSecret", "$Xk29fj3Lq",
        "$2y$10$N9qo8uLOickgx2ZMRZoMye", "a<b>c", "100%sure%", "%x7Kq2mZ9pL%", "<q8Zr2LmX0v>",
        "x$(y", "a,b", "correct horse battery", "it's", "minioadmin", "pässwort", "{k3J9xQ2m}",
    ])
    func aRealSecretPasses(text: String) { #expect(SettingText.flaw(of: text, as: .secret) == nil) }

    @Test(arguments: ["$HOST:9333", "rack-$ZONE", "<host>:9333", "node{1}", "a.%DOMAIN%"])
    func aNameHasNoTemplateSyntaxAtAll(text: String) {
        #expect(SettingText.flaw(of: text, as: .name) != nil)
    }
}
