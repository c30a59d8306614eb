import CommandSupport
import Flags
import Gateway
import Model
import ReplicaControl

/// `weed key list`: shows the keys without their secrets.
struct KeyListCommand: Runnable {
    static let command = Command(
        "list", "List the keys and their actions, without secrets.",
        details: """
              weed key list

            A key is `off` if the file disables it, or limits it in a way that the gateway cannot obey.
            """, KeyListCommand.init)

    private let file: KeyFileAccess
    private let format: OutputFormat
    private let choice: KeyChoice

    init(_ flags: FlagReader) {
        file = KeyFileAccess(flags)
        format = OutputFormat(flags)
        flags.redirect(
            ["master", "server"],
            "keys are only in the gateway's key file, so run this on its machine, with -config=<file>"
        )
        choice = KeyCommands.choice(flags, "Only the keys of this name, or this access key.")
    }

    func check() throws { try KeyCommands.check(choice, isRequired: false) }

    func run() throws {
        let path = try file.path()
        let editor = try KeyFileAccess.read(path)
        let keys = try KeyFileAccess.naming(path) {
            try choice.isEmpty ? editor.keys : editor.keys(of: choice)
        }
        guard format == .text else {
            var json = JSONWriter(pretty: true)
            json.array { for key in keys { $0.object(key.write) } }
            return Terminal.out(json.text)
        }
        var table = TextTable("NAME", "ACCESS KEY", "STATE", "EXPIRATION", "ACTIONS")
        for key in keys {
            table.add(
                key.name, key.accessKey ?? "(none)", key.state(at: KeyCommands.now).rawValue,
                key.expiration ?? "", key.actions.joined(separator: ", "))
        }
        table.omitIfBlank("EXPIRATION")
        Terminal.out(table.text)
        Terminal.error(Terminal.line("weed: these are the keys in \(path)"))
    }
}
