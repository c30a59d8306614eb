import ClusterClient
import CommandSupport
import Flags
import Gateway
import Glibc
import Model

/// `weed key delete`: removes the keys of a name, or one key.
struct KeyDeleteCommand: Previewable {
    static let command = Command(
        "delete", "Delete a key; its buckets and objects stay.",
        details: """
              weed key delete shop

            A name stands for all its keys, and an access key for that one alone. \
            \(KeyCommands.waitHelp)
            """, DryRun.option(KeyDeleteCommand.init))

    private let file: KeyFileAccess
    private let format: OutputFormat
    private let isConfirmed: Bool
    private let cluster: KeyCluster
    private let choice: KeyChoice

    init(_ flags: FlagReader) {
        flags.accept("force", for: "yes")
        isConfirmed = flags.isOn("yes", "Do not ask for confirmation on a terminal.")
        file = KeyFileAccess(flags)
        cluster = KeyCluster(flags)
        format = OutputFormat(flags)
        choice = KeyCommands.choice(flags)
    }

    func check() throws { try KeyCommands.check(choice) }

    /// Removes the keys from the file; the edit finds none if an earlier run has deleted them.
    private func delete(in path: String, isDryRun: Bool) throws -> Revocation {
        try Revocation(choice, in: path, isDryRun: isDryRun) { editor, _ in
            let isListed = editor.keys.contains {
                choice.fits(name: $0.name, accessKey: $0.accessKey)
            }
            return isListed ? try editor.delete(choice).map(RevokedKey.init) : []
        }
    }

    private func absence(from path: String) -> String {
        Terminal.line("\(path): it has no key \(choice)")
    }

    func preview(_ preview: Preview) throws {
        let path = try file.path()
        let revocation = try delete(in: path, isDryRun: true)
        guard !revocation.keys.isEmpty else { throw CommandFailure(absence(from: path)) }
        for key in revocation.edited { preview.add(key.title) { "would be deleted from \(path)" } }
    }

    func run() throws {
        let path = try file.path()
        // A script that revokes a key must not leave it working for lack of -yes.
        if !isConfirmed, isatty(STDIN_FILENO) == 1, Terminal.errorIsTerminal,
            case let titles = try delete(in: path, isDryRun: true).edited.map(\.title),
            !titles.isEmpty
        {
            try Confirmation.ask(
                Terminal.line("\(path): \(titles.listed())"), to: "delete permanently",
                isGiven: false)
        }
        let revocation = try delete(in: path, isDryRun: false)
        guard !revocation.keys.isEmpty else { try refuseAbsentKey(in: path) }
        let deleted = revocation.edited
        KeyCommands.report(
            deleted.isEmpty ? revocation.keys : deleted, "deleted", as: format, in: path
        ) {
            deleted.isEmpty
                ? "\($0) was already deleted from \(path)" : "deleted \($0) from \(path)"
        }
        try revocation.confirm(with: cluster)
    }

    /// Fails, because the word may be misspelt, but first looks for the key at the gateways.
    private func refuseAbsentKey(in path: String) throws -> Never {
        let name = choice.accessKey == nil ? choice.word ?? choice.name : nil
        let key = RevokedKey(name: name ?? "", accessKey: choice.accessKey ?? choice.word)
        let inquiry = KeyInquiry(revoked: [key], names: [name].compactMap(\.self))
        let findings = try GatewayWait(inquiry: inquiry, cluster: cluster, path: path).findings()
        let lines = findings.failures.map { "\n  " + Terminal.line($0) }.joined()
        let isRefused = lines.isEmpty && !findings.confirmed.isEmpty
        throw CommandFailure(
            absence(from: path) + (isRefused ? ", and no gateway accepts one" : lines))
    }
}
