internal import Flags
internal import Glibc
internal import Platform

/// SeaweedFS's `security.toml`, of which this server enforces the white list.
///
/// Any other protection that it configures stops the start: the server would leave open what the
/// operator believes to be closed. SeaweedFS ignores the letter case of names, reads numbers as text
/// and accepts other file formats, so all of these count.
enum SecurityFile {
    /// The directories that SeaweedFS searches, in this order; the first file counts.
    static var places: [String] {
        ["."] + (Weed.variable("HOME").map { ["\($0)/.seaweedfs"] } ?? [])
            + ["/usr/local/etc/seaweedfs", "/etc/seaweedfs"]
    }

    /// The path of one of SeaweedFS's settings files, if it exists.
    static func find(_ name: String, in places: [String] = places) -> String? {
        places.map { "\($0)/\(name)" }.first { PosixDisk().exists($0) }
    }

    /// Why a server must not start with these files and variables; `nil` when it may.
    static func refusal(
        in places: [String] = places, variable: (String) -> String? = Weed.variable,
        warn: (String) -> Void = { Terminal.error("weed: warning: \($0)") }
    ) -> CommandFailure? {
        let named = closing.sorted().map(variableName).filter { variable($0)?.isEmpty == false }
        guard named.isEmpty else {
            return unprotected("the environment", asked: named, "Unset them")
        }
        do throws(CommandFailure) {
            guard let (path, text) = try read(in: places, warn: warn) else { return nil }
            let asked = try protection(asked: text, path)
            guard !asked.isEmpty else { return nil }
            return unprotected(path, asked: asked, "Remove these settings, or move the file away,")
        } catch {
            return error
        }
    }

    private static func unprotected(
        _ place: String, asked: [String], _ advice: String
    ) -> CommandFailure {
        .state(
            "\(place) configures security that this server does not support: "
                + asked.joined(separator: ", ") + ". Starting would leave the server unprotected. "
                + "\(advice) once its ports are protected by other means")
    }

    /// The addresses that may write, `guard.white_list`; the environment overrides the file.
    static func whiteList(
        in places: [String] = places, variable: (String) -> String? = Weed.variable
    ) throws(CommandFailure) -> String {
        if let text = variable(variableName(listName)), !text.isEmpty { return text }
        guard let (path, text) = try read(in: places, warn: { _ in }) else { return "" }
        return try settings(text, path).last { $0.name == listName }?.value ?? ""
    }

    /// The first `security.toml` and its text.
    private static func read(
        in places: [String], warn: (String) -> Void
    ) throws(CommandFailure) -> (path: String, text: String)? {
        for place in places where try isSearchable(place, warn: warn) {
            for path in otherFormats.map({ "\(place)/security.\($0)" }) {
                guard let text = try text(of: path), mayProtect(text) else { continue }
                throw .state(
                    "\(path) may configure security that SeaweedFS enforces, and this server reads only "
                        + "security.toml: convert the file to TOML, or move it away")
            }
            let path = "\(place)/security.toml"
            if let text = try text(of: path) { return (path, text) }
        }
        return nil
    }

    /// Whether files in a directory can be looked up.
    private static func isSearchable(
        _ place: String, warn: (String) -> Void
    ) throws(CommandFailure) -> Bool {
        var status = stat()
        guard unsafe stat(PathText.path(place + "/."), &status) != 0 else { return true }
        guard errno != ENOENT, errno != ENOTDIR else { return false }
        let problem =
            "cannot look for security.toml in \(place): "
            + (unsafe String(cString: strerror(errno)))
        // A service user often cannot enter the home or working directory that it inherits; a
        // configuration directory that visibly exists was created for such a file.
        guard place == "." || (unsafe lstat(PathText.path(place), &status)) != 0 else {
            throw .state("\(problem): give this user access to the directory, or move it away")
        }
        warn("\(problem); security settings there are not applied")
        return false
    }

    /// The text of a file; `nil` when there is none, but a broken link is an unreadable file.
    private static func text(of path: String) throws(CommandFailure) -> String? {
        var status = stat()
        if unsafe lstat(PathText.path(path), &status) != 0, errno == ENOENT { return nil }
        // `security.env` is also a name for Python environments
        if status.st_mode & S_IFMT == S_IFDIR, !path.hasSuffix(".toml") { return nil }
        guard let text = try? SettingsText.read(path) else {
            throw .state(
                "\(path) cannot be read, and may configure unsupported security: make it "
                    + "readable, or move it away")
        }
        return text
    }

    /// Whether a file in a format that is not parsed here can hold one of the settings.
    private static func mayProtect(_ text: String) -> Bool {
        // UTF-16 has zero bytes between the letters, and an escape can spell any name
        let plain = String(decoding: text.utf8.filter { $0 != 0 }, as: UTF8.self).lowercased()
        let signs = [["jwt"], ["grpc"], ["https", "key"], ["white_list"], ["\\u"], ["\\x"]]
        return signs.contains { $0.allSatisfy { plain.contains($0) } }
    }

    /// The settings with a value that restrict access to masters and volume servers.
    static func protection(
        asked text: String, _ path: String
    ) throws(CommandFailure) -> [String] {
        try settings(text, path).map(\.name).filter(closing.contains)
    }

    /// Every setting that is not empty, by its full name in lower case.
    private static func settings(
        _ text: String, _ path: String
    ) throws(CommandFailure) -> [(name: String, value: String)] {
        do throws(UsageError) {
            return try TOML(text, path: path).entries.map { entry in
                (entry.name.lowercased().replacing(/\[\d+\]/, with: ""), string(entry.value))
            }.filter { !$0.1.isEmpty }
        } catch {
            throw .state("\(error.message); the file may configure unsupported security")
        }
    }

    private static func string(_ value: TOML.Value) -> String {
        switch value {
        case .text(let text), .number(let text), .date(let text): text
        case .flag(let isOn): "\(isOn)"
        case .list(let values): values.map(string).joined(separator: ",")
        }
    }

    /// The environment variable that SeaweedFS reads for a setting.
    private static func variableName(_ setting: String) -> String {
        "WEED_" + setting.uppercased().map { $0 == "." ? "_" : String($0) }.joined()
    }

    /// Whether an environment variable is read here.
    static func knows(_ variable: String) -> Bool {
        closing.union([listName]).contains { variableName($0) == variable }
    }

    private static let listName = "guard.white_list"
    private static let closing: Set<String> = [
        "jwt.signing.key", "jwt.signing.read.key", "grpc.ca", "grpc.master.cert",
        "grpc.volume.cert", "https.master.cert", "https.master.key", "https.volume.cert",
        "https.volume.key",
    ]
    /// File name extensions that SeaweedFS tries beside `toml`.
    private static let otherFormats = [
        "json", "yaml", "yml", "properties", "props", "prop", "hcl", "tfvars", "dotenv", "env",
        "ini",
    ]
}
