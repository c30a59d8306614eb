import Glibc
import Platform

/// Locates and loads the security settings of a process.
///
/// Only the first file found is used. A file that may exist but cannot be read is an error, because
/// ignoring it would silently leave the server unprotected.
package struct SecuritySources: Sendable {
    /// The directories that are searched, in order.
    package let directories: [String]
    private let configDirectory: String?
    private let environment: [String: String]
    let readFile: @Sendable (String) throws -> String

    /// Searches `configDirectory`, which must exist, and then `directories`.
    package init(
        configDirectory: String? = nil, directories: [String], environment: [String: String],
        readFile: @escaping @Sendable (String) throws -> String
    ) {
        self.configDirectory = configDirectory
        self.directories = (configDirectory.map { [$0] } ?? []) + directories
        self.environment = environment
        self.readFile = readFile
    }

    /// The configuration directory of the installed weed package, which SeaweedFS does not search.
    package static let packageDirectory = "/etc/weed"

    /// The directories that SeaweedFS searches, followed by ``packageDirectory``.
    package static func standardDirectories(home: String?) -> [String] {
        ["."] + (home.map { ["\($0)/.seaweedfs"] } ?? [])
            + ["/usr/local/etc/seaweedfs", "/etc/seaweedfs", packageDirectory]
    }

    /// Reads the settings, and calls `warn` for each skipped file or directory.
    package func load(warn: (String) -> Void = { _ in }) throws(SecurityError) -> SecuritySettings {
        let settings = try find(warn: warn)
        try settings.checkKeysAndNames()
        return settings
    }

    private func find(warn: (String) -> Void) throws(SecurityError) -> SecuritySettings {
        for (name, value) in environment
        where SecuritySettings.isVariable(name) && value.unicodeScalars.contains("\u{FFFD}") {
            throw SecurityError("\(name) is not UTF-8")
        }
        for directory in directories where try isSearchable(directory, warn: warn) {
            if let (path, text) = try file(in: directory, warn: warn) {
                let found = try SecuritySettings(text: text, path: path, environment: environment)
                if found.isFileEmpty { warn("\(path) contains no settings") }
                return found
            }
        }
        if let configDirectory {
            warn("there is no security.toml in \(configDirectory) (-config_dir) or elsewhere")
        }
        return SecuritySettings(path: nil, entries: [:], environment: environment)
    }

    /// Returns the paths of security files that exist but are not in effect.
    ///
    /// Searches ``directories`` and `further`. A file is left out if it has the same content as the
    /// file that `settings` were read from.
    package func ignoredFiles(beside settings: SecuritySettings, further: [String]) -> [String] {
        var known = [settings.path.flatMap { try? readFile($0) }].compactMap(\.self)
        let paths = (directories + further).flatMap {
            ["\($0)/security.toml", "\($0)/security.json"]
        }
        return paths.filter { path in
            guard let text = try? readFile(path) else { return PosixDisk().exists(path) }
            defer { known.append(text) }
            return Self.mayProtect(text) && !known.contains(text)
        }
    }

    private func file(
        in directory: String, warn: (String) -> Void
    ) throws(SecurityError) -> (path: String, text: String)? {
        for path in Self.otherFormats.map({ "\(directory)/security.\($0)" }) {
            guard let text = try text(of: path), Self.mayProtect(text) else { continue }
            throw SecurityError(
                "\(path) may configure security that SeaweedFS enforces, and weed reads only "
                    + "security.toml and security.json: convert the file, or move it away")
        }
        let json = "\(directory)/security.json"
        let toml = "\(directory)/security.toml"
        let tomlText = try text(of: toml)
        // JSON takes precedence, as in SeaweedFS, unless the file has no security settings and so
        // probably belongs to another program.
        if let text = try text(of: json), Self.mayProtect(text) {
            if tomlText != nil { warn("\(toml) is ignored because \(json) exists") }
            return (json, text)
        }
        return tomlText.map { (toml, $0) }
    }

    /// Whether files in a directory can be looked up.
    private func isSearchable(
        _ directory: String, warn: (String) -> Void
    ) throws(SecurityError) -> Bool {
        var status = stat()
        guard unsafe stat(PathText.path(directory + "/."), &status) != 0 else { return true }
        let code = errno
        let problem =
            "cannot look for security.toml in \(directory): "
            + (unsafe String(cString: strerror(code)))
        guard directory != configDirectory else {
            throw SecurityError("\(problem): correct -config_dir")
        }
        guard code != ENOENT, code != ENOTDIR else { return false }
        // An inaccessible SeaweedFS configuration directory is an error, because it may hide
        // security settings. Three cases get only a warning: the working directory and a directory
        // under an inaccessible parent, since a service user often cannot enter the working or home
        // directory that it inherits; and `packageDirectory`, since it has other uses.
        guard
            [".", Self.packageDirectory].contains(directory)
                || (unsafe lstat(PathText.path(directory), &status)) != 0
        else {
            throw SecurityError(
                "\(problem): run the command as root or as the service's user; otherwise "
                    + "give this user access to the directory, or move it away")
        }
        warn("\(problem); security settings there are not applied")
        return false
    }

    /// Returns a file's text, or `nil` if it does not exist; throws for a broken symbolic link.
    private func text(of path: String) throws(SecurityError) -> String? {
        var status = stat()
        if unsafe lstat(PathText.path(path), &status) != 0, errno == ENOENT { return nil }
        // A directory such as `security.env` may be a Python virtual environment.
        if status.st_mode & S_IFMT == S_IFDIR, !path.hasSuffix(".toml") { return nil }
        do {
            return try readFile(path)
        } catch {
            throw SecurityError(
                "\(path) cannot be read (\(error)): run the command as root or as the service's "
                    + "user; otherwise make the file readable, or move it away")
        }
    }

    /// Returns whether a file's unparsed text may contain a setting that protects the server.
    private static func mayProtect(_ text: String) -> Bool {
        // Zero bytes are dropped so that UTF-16 text matches too. An escape sequence counts as a
        // match, because it could spell the name of any setting.
        let plain = String(decoding: text.utf8.filter { $0 != 0 }, as: UTF8.self).lowercased()
        let signs = [
            ["jwt"], ["grpc"], ["https", "key"], ["https", "client"], ["white_list"],
            ["guard", "enforce"], ["tier", "secret_key"], ["\\u"], ["\\x"],
        ]
        return signs.contains { $0.allSatisfy { plain.contains($0) } }
    }

    /// File name extensions that SeaweedFS tries beside `toml` and `json`.
    private static let otherFormats = [
        "yaml", "yml", "properties", "props", "prop", "hcl", "tfvars", "dotenv", "env", "ini",
    ]
}
