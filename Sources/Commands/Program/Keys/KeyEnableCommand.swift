import CommandSupport
import Flags
import Gateway

/// `weed key enable`: lets disabled keys work again.
struct KeyEnableCommand: Previewable {
    static let command = Command(
        "enable", "Accept a disabled key again.",
        details: """
              weed key enable shop

            A key that was disabled by itself, before all keys of its name were, stays disabled. The \
            command names the gateways that do not accept the key yet.
            """, DryRun.option(KeyEnableCommand.init))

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

    /// Returns the chosen keys that work after the edit, and says which do not.
    private func enable(in path: String, isDryRun: Bool) throws -> [RevokedKey] {
        let now = KeyCommands.now
        let keys = try KeyFileAccess.change(path, mayBeNew: false, isDryRun: isDryRun) {
            editor, place in
            let keys = try editor.enable(choice, now: now)
            var record = UnconfirmedKeys(place)
            if !isDryRun {
                try record.remove(keys.filter { $0.state(at: now) == .active }.map(RevokedKey.init))
            }
            return keys
        }
        for key in keys where key.state(at: now) != .active {
            Terminal.error(Terminal.line("weed: \(key.title) stays \(key.state(at: now).rawValue)"))
        }
        return keys.filter { $0.state(at: now) == .active }.map(RevokedKey.init)
    }

    func preview(_ preview: Preview) throws {
        let path = try file.path()
        for key in try enable(in: path, isDryRun: true) {
            preview.add(key.title) { "would be enabled in \(path)" }
        }
    }

    func run() throws {
        let path = try file.path()
        let keys = try enable(in: path, isDryRun: false)
        KeyCommands.report(keys, "enabled", as: format, in: path) { "enabled \($0) in \(path)" }
        let inquiry = KeyInquiry(revoked: [], added: keys.map(\.mark))
        try GatewayWait(inquiry: inquiry, cluster: cluster, path: path).run()
    }
}
