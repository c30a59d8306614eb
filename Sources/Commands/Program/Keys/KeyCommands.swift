import CommandSupport
import Flags
import Gateway
import Model
import Platform
import ReplicaControl

/// `weed key`: edits the key file of S3 gateways.
enum KeyCommands {
    static let group = Command(
        "key", "Create, list, rotate, disable or delete the keys of S3 clients.",
        details: """
              weed key create shop -bucket=shop

            The commands edit the gateway's key file, and need no cluster. A gateway applies the \
            change within seconds. With several gateways, copy the file to the others. `rotate`, \
            `disable` and `delete` exit with 1 while a gateway may still accept the old key.
            """,
        commands: [
            KeyCreateCommand.command, KeyListCommand.command, KeyRotateCommand.command,
            KeyDisableCommand.command, KeyEnableCommand.command, KeyDeleteCommand.command,
        ],
        absent: [
            "allow": editAdvice, "deny": editAdvice, "edit": editAdvice, "grant": editAdvice,
            "set": editAdvice, "update": editAdvice,
        ]
    ).accepting([
        "add": KeyCreateCommand.command, "new": KeyCreateCommand.command,
        "import": KeyCreateCommand.command, "ls": KeyListCommand.command,
        "info": KeyListCommand.command, "show": KeyListCommand.command,
        "renew": KeyRotateCommand.command, "rm": KeyDeleteCommand.command,
        "remove": KeyDeleteCommand.command, "revoke": KeyDeleteCommand.command,
    ])

    private static let editAdvice =
        "to change a key's actions, edit them in the key file, or create a new key"

    static var now: Int64 { Int64(clamping: WallClock.seconds) }

    /// Reads the argument and the flags that choose keys; call this after reading all other flags.
    static func choice(_ flags: FlagReader, _ help: String = "The key's name, or its access key.")
        -> KeyChoice
    {
        flags.accept("access-key", for: "accessKey")
        let name: String? = flags.commandLineOnly {
            $0.optional("name", "The keys of this name, in place of <name>.")
        }
        let accessKey: String? = flags.commandLineOnly {
            $0.optional("accessKey", "Only the key with this access key; <name> is then optional.")
        }
        return KeyChoice(flags.optionalArgument("name", help), name: name, accessKey: accessKey)
    }

    /// Throws unless a command line names keys, and does so only once.
    static func check(_ choice: KeyChoice, isRequired: Bool = true) throws {
        guard choice.word == nil || choice.name == nil else {
            throw UsageError("give either <name> or -name")
        }
        guard !isRequired || !choice.isEmpty else {
            throw UsageError("Missing expected argument '<name>'")
        }
    }

    /// What the help of each command that revokes keys ends with.
    static let waitHelp = """
        The command waits up to \(GatewayWait.timeout.components.seconds) s for all gateways, and exits \
        with 1 and their names if some may still accept the key. Run it again to check again.
        """

    /// Prints what has become of some keys.
    static func report(
        _ keys: [RevokedKey], _ status: String, as format: OutputFormat, in path: String,
        line: (String) -> String
    ) {
        format.print(keys.map { Terminal.line(line($0.title)) }.joined(separator: "\n")) { json in
            json.field("name", keys[0].name)
            json.array("accessKeys") { list in
                for accessKey in keys.compactMap(\.accessKey) { list.value(accessKey) }
            }
            json.field("status", status)
            json.field("file", path)
        }
    }

    /// Reads a time span that has no default.
    static func period(_ flags: FlagReader, _ name: String, _ help: String) -> PeriodWithUnit? {
        flags.advise(on: name, Period.advice)
        return flags.commandLineOnly { $0.optional(name, help) }
    }

    /// Reads `-expires`, which limits the life of a new key.
    static func lifetime(_ flags: FlagReader, _ help: String) -> PeriodWithUnit? {
        for synonym in ["expiry", "expiresIn", "ttl"] { flags.accept(synonym, for: "expires") }
        return period(flags, "expires", help)
    }

    static func check(lifetime: PeriodWithUnit?) throws {
        guard lifetime?.seconds != 0 else { throw UsageError("-expires must be longer than 0") }
    }

    /// Prints a new key, as lines for a shell or as JSON, and tells the operator what has changed.
    static func hand(
        _ secret: Credential, of key: ListedKey, in path: String, as format: OutputFormat,
        notes: [String]
    ) {
        let lines = [
            "export AWS_ACCESS_KEY_ID=\(secret.accessKey.shellWord)",
            "export AWS_SECRET_ACCESS_KEY=\(secret.secretKey.shellWord)",
        ]
        format.print(lines.joined(separator: "\n")) {
            key.write(to: &$0)
            $0.field("secretKey", secret.secretKey)
            $0.field("file", path)
        }
        for note in notes + ["no command shows the secret again"] {
            Terminal.error(Terminal.line("weed: \(note)"))
        }
    }
}

extension RevokedKey {
    /// The name with the access key, for messages.
    var title: String { "key \(name.shellWord)" + (accessKey.map { " (\($0))" } ?? "") }
}

extension ListedKey {
    var title: String { RevokedKey(self).title }

    /// Writes the fields of the key's JSON object.
    func write(to json: inout JSONWriter) {
        json.field("name", name)
        if let accessKey { json.field("accessKey", accessKey) }
        json.array("actions") { list in for action in actions { list.value(action) } }
        json.field("state", state(at: KeyCommands.now).rawValue)
        if let expiration { json.field("expiration", expiration) }
    }
}
