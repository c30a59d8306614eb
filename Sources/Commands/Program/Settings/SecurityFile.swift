import ClusterClient
import CommandSupport
import Flags
import FoundationEssentials
import Log
import Platform
import Security

/// Locates and loads the `security.toml` of this process.
enum SecurityFile {
    /// The directories and environment variables that supply the settings.
    static let sources = SecuritySources(
        configDirectory: (try? configDirectory(in: ProcessSetup.arguments))?.directory
            ?? Weed.variable(directoryVariable).flatMap { $0.isEmpty ? nil : $0 },
        directories: SecuritySources.standardDirectories(home: Weed.variable("HOME")),
        environment: ProcessInfo.processInfo.environment, readFile: { try SettingsText.read($0) })

    private static let directoryVariable = "WEED_CONFIG_DIR"

    private static let loaded = Result { () throws(SecurityError) in
        SecurityMonitor(
            try sources.load { Terminal.error("weed: warning: \($0)", .warning) }, sources: sources)
    }

    /// Returns the monitor that holds the current settings, and loads them on the first call.
    static func monitor() throws(CommandFailure) -> SecurityMonitor {
        switch loaded {
        case .success(let monitor): return monitor
        case .failure(let error): throw .state(error.description)
        }
    }

    /// Extracts `-config_dir`, which every command accepts, and returns the other arguments too.
    static func configDirectory(in arguments: [String]) throws(UsageError) -> (
        directory: String?, rest: [String]
    ) {
        var directory: String?
        var kept: [String] = []
        var rest = arguments[...]
        while let word = rest.first, word != "--" {
            rest.removeFirst()
            guard let match = word.wholeMatch(of: /--?config_dir(?:=(.*))?/) else {
                kept.append(word)
                continue
            }
            guard let value = match.1.map(String.init) ?? rest.popFirst() else {
                throw UsageError("-config_dir needs a directory")
            }
            directory = value.isEmpty ? nil : value
        }
        return (directory, kept + rest)
    }

    /// Searches the directories of `security.toml` for another SeaweedFS configuration file, and
    /// returns its path.
    ///
    /// `/etc/weed` is skipped, because a file called `name` there may be weed's own `-options`
    /// file.
    static func find(_ name: String) -> String? {
        sources.directories.dropLast().map { "\($0)/\(name)" }.first { PosixDisk().exists($0) }
    }

    /// Returns a line that says where the settings came from: a file, environment variables or
    /// neither.
    static func summary(of settings: SecuritySettings) -> String {
        let hasVariables = settings.variables.contains(where: SecuritySettings.isVariable)
        guard let path = settings.path else {
            return "no security.toml found: "
                + (hasVariables
                    ? "only WEED_* variables apply" : "no tokens, and no TLS between servers")
        }
        return PathText.shown(path) + (hasVariables ? ", and WEED_* variables" : "")
    }

    /// Returns the directory that contains a file.
    static func directory(of path: String) -> String {
        path.utf8.lastIndex(of: UInt8(ascii: "/")).map { String(path[..<$0]) } ?? "."
    }

    /// Returns whether an environment variable is a security setting or `WEED_CONFIG_DIR`.
    static func knows(_ variable: String) -> Bool {
        variable == directoryVariable || SecuritySettings.isVariable(variable)
    }
}
