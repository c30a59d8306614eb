import CommandSupport
import Flags
import Gateway

/// `weed key disable`: stops keys from working, but keeps them in the file.
struct KeyDisableCommand: Previewable {
    static let command = Command(
        "disable", "Refuse a key until it is enabled again.",
        details: """
              weed key disable shop

            A name stands for all its keys, and an access key for that one alone. \
            \(KeyCommands.waitHelp)
            """, DryRun.option(KeyDisableCommand.init))

    private let file: KeyFileAccess
    private let cluster: KeyCluster
    private let format: OutputFormat
    private let choice: KeyChoice

    init(_ flags: FlagReader) {
        file = KeyFileAccess(flags)
        cluster = KeyCluster(flags)
        format = OutputFormat(flags)
        choice = KeyCommands.choice(flags)
    }

    func check() throws { try KeyCommands.check(choice) }

    private func disable(in path: String, isDryRun: Bool) throws -> Revocation {
        try Revocation(choice, in: path, isDryRun: isDryRun) { editor, _ in
            try editor.disable(choice).map(RevokedKey.init)
        }
    }

    func preview(_ preview: Preview) throws {
        let path = try file.path()
        for key in try disable(in: path, isDryRun: true).edited {
            preview.add(key.title) { "would be disabled in \(path)" }
        }
    }

    func run() throws {
        let path = try file.path()
        let revocation = try disable(in: path, isDryRun: false)
        KeyCommands.report(revocation.edited, "disabled", as: format, in: path) {
            "disabled \($0) in \(path)"
        }
        try revocation.confirm(with: cluster)
    }
}
