package import Flags
import Model

/// A security configuration that cannot be used; the message never contains a secret.
package struct SecurityError: Error, Equatable, CustomStringConvertible {
    /// Where the problem is, what it is, and what to do.
    package let description: String

    package init(_ description: String) { self.description = description }
}

/// The settings of `security.toml` by their dotted names, overridden by `WEED_*` variables.
///
/// As in SeaweedFS, names ignore case, a number serves as a string, and an empty value is not set.
package struct SecuritySettings: Sendable, Equatable {
    /// One value of the file.
    struct Entry: Sendable, Equatable {
        /// The elements of an array, or the one value.
        var values: [String]
        var isArray = false
        /// Where the value was set, for error messages: `path:line`, a path or a variable name.
        var source: String
    }

    /// The file that was read; `nil` if there is none.
    package let path: String?
    private let entries: [String: Entry]
    private let environment: [String: String]
    /// The names of all `WEED_*` variables that have a value, sorted.
    package let variables: [String]

    package static let empty = SecuritySettings(path: nil, entries: [:], environment: [:])

    init(path: String?, entries: [String: Entry], environment: [String: String]) {
        self.path = path
        self.entries = entries
        self.environment = environment.filter { Self.isVariable($0.key) && !$0.value.isEmpty }
        variables = environment.filter { $0.key.hasPrefix("WEED_") && !$0.value.isEmpty }.keys
            .sorted()
    }

    /// The value of a setting such as `grpc.master.cert`; `nil` if it is absent or empty.
    package subscript(name: String) -> String? {
        let text = entry(name)?.values.joined(separator: ",")
        return text?.isEmpty == false ? text : nil
    }

    /// Returns whether the setting is in the file, even with an empty value, or is set by a
    /// variable.
    package func mentions(_ name: String) -> Bool { entry(name) != nil }

    /// Whether the file has no settings at all, or does not exist.
    var isFileEmpty: Bool { entries.isEmpty }

    /// The names in the file, in lower case and sorted.
    package var names: [String] { entries.keys.sorted() }

    /// The elements of an array, or of a comma-separated string without the blanks around them.
    package func list(_ name: String) -> [String] {
        guard let entry = entry(name) else { return [] }
        guard !entry.isArray else { return entry.values.filter { !$0.isEmpty } }
        return entry.values.flatMap { $0.split(separator: ",") }
            .map { String($0.trimming(while: \.isWhitespace)) }
            .filter { !$0.isEmpty }
    }

    /// Returns a Boolean setting, or `nil` if it is not set.
    package func flag(_ name: String) throws(SecurityError) -> Bool? {
        switch self[name]?.lowercased() {
        case nil: return nil
        case "true", "t", "1": return true
        case "false", "f", "0": return false
        default: throw error(name, "must be true or false")
        }
    }

    /// Returns an integer setting, or `nil` if it is not set.
    package func integer(_ name: String) throws(SecurityError) -> Int? {
        guard let text = self[name] else { return nil }
        guard let number = Int(text) else { throw error(name, "must be a whole number") }
        return number
    }

    /// Throws if `text`, which is a value of the setting `name`, has a flaw.
    package func check(_ text: String, of name: String, as kind: SettingText.Kind)
        throws(SecurityError)
    {
        if let flaw = SettingText.flaw(of: text, as: kind) { throw error(name, flaw) }
    }

    /// Throws if a key for tokens, or a name that admits certificates, has a flaw.
    func checkKeysAndNames() throws(SecurityError) {
        for role in ["master", "volume"] {
            let setting = "grpc.\(role).allowed_commonNames"
            for name in list(setting) { try check(name, of: setting, as: .name) }
        }
        let domain = "grpc.allowed_wildcard_domain"
        if let suffix = self[domain] { try check(suffix, of: domain, as: .name) }
        for section in ["jwt.signing", "jwt.signing.read"] {
            let own = "\(section).key"
            let others = "\(section).accepted_keys"
            if let key = self[own] { try check(key, of: own, as: .secret) }
            for key in list(others) { try check(key, of: others, as: .secret) }
        }
    }

    /// Returns where a setting is defined, as `path:line` or the name of an environment variable.
    ///
    /// For a setting that is not defined, returns the file's path.
    package func source(of name: String) -> String {
        entry(name)?.source ?? path ?? "security.toml"
    }

    /// An error that reads `path:line: name problem`.
    package func error(_ name: String, _ problem: String) -> SecurityError {
        SecurityError("\(source(of: name)): \(name) \(problem)")
    }

    /// The environment variable that overrides a setting.
    package static func variable(for name: String) -> String {
        "WEED_" + String(name.uppercased().map { $0 == "." ? "_" : $0 })
    }

    /// Returns whether `name` is a `WEED_*` variable for a supported section of `security.toml`.
    package static func isVariable(_ name: String) -> Bool {
        guard name.hasPrefix("WEED_") else { return false }
        return ["JWT", "ACCESS", "GUARD", "GRPC", "HTTPS", "TLS", "TIER"].contains {
            name.hasPrefix("WEED_\($0)_")
        }
    }

    private func entry(_ name: String) -> Entry? {
        let variable = Self.variable(for: name)
        if let value = environment[variable] { return Entry(values: [value], source: variable) }
        return entries[name.lowercased()]
    }
}

// Interpolation and `dump` would otherwise print the secret keys.
extension SecuritySettings: CustomStringConvertible, CustomReflectable {
    package var description: String { path ?? "no security file" }
    package var customMirror: Mirror { Mirror(self, children: [:]) }
}
