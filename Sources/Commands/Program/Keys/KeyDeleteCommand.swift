import CommandSupport
import Flags
import Gateway
import Glibc
import Model
import ReplicaControl

/// `weed key delete`: removes the keys of a name, or one key.
struct KeyDeleteCommand: Previewable {
    static let command = Command(
        "delete", "Delete a key; its buckets and objects stay.",
        details: """
              weed key delete shop

            A name stands for all its keys, and an access key for that one alone.
            """, DryRun.option(KeyDeleteCommand.init))

    private let file: KeyFileAccess
    private let format: OutputFormat
    private let isConfirmed: Bool
    private let accessKey: String?
    private let name: String

    init(_ flags: FlagReader) {
        accessKey = KeyCommands.choice(flags)
        flags.accept("force", for: "yes")
        isConfirmed = flags.isOn("yes", "Do not ask for confirmation on a terminal.")
        file = KeyFileAccess(flags)
        format = OutputFormat(flags)
        name = flags.argument("name", "The key's name, or its access key.")
    }

    private func delete(in path: String, isDryRun: Bool) throws -> [ListedKey] {
        try KeyFileAccess.change(path, mayBeNew: false, isDryRun: isDryRun) {
            try $0.delete(name, accessKey: accessKey)
        }
    }

    func preview(_ preview: Preview) throws {
        let path = try file.path()
        for key in try delete(in: path, isDryRun: true) {
            preview.add(key.title) { "would be deleted from \(path)" }
        }
    }

    func run() throws {
        let path = try file.path()
        // A script that revokes a key must not leave it working for lack of -yes.
        if !isConfirmed, isatty(STDIN_FILENO) == 1, Terminal.errorIsTerminal {
            let titles = try delete(in: path, isDryRun: true).map(\.title)
            try Confirmation.ask(
                Terminal.line("\(path): \(titles.listed())"), to: "delete permanently",
                isGiven: false)
        }
        let keys = try delete(in: path, isDryRun: false)
        format.print(
            keys.map { Terminal.line("deleted \($0.title) from \(path)") }.joined(separator: "\n")
        ) { json in
            json.field("name", keys[0].name)
            json.array("accessKeys") { list in
                for accessKey in keys.compactMap(\.accessKey) { list.value(accessKey) }
            }
            json.field("status", "deleted")
            json.field("file", path)
        }
    }
}
