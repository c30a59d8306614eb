/// The effective value of a flag and its origin.
public struct FlagSetting: Sendable {
    /// The origin of a flag's value.
    public enum Source: Sendable, Equatable, CustomStringConvertible {
        /// The built-in default.
        case standard
        /// The command line.
        case commandLine
        /// An environment variable.
        case variable(String)
        /// A line of a file.
        case file(String, line: Int)

        /// The origin as shown in messages.
        public var description: String {
            switch self {
            case .standard: "default"
            case .commandLine: "command line"
            case .variable(let name): name
            case .file(let path, let line): "\(path):\(line)"
            }
        }
    }

    /// The flag name, without a dash.
    public let name: String
    /// The value, or `nil` if the flag is unset and has no default value.
    public let value: String?
    /// The help's description of the default, or an empty string if it has none.
    public let standard: String
    /// The origin of the value.
    public let source: Source

    /// Returns `nil` for positional arguments, and for SeaweedFS flags that are ignored or refused.
    init?(_ entry: HelpEntry) {
        guard let name = entry.names.first, entry.section != HelpEntry.foreign else { return nil }
        self.name = name
        value = entry.given?.text ?? (entry.standard.isEmpty ? nil : entry.standard)
        source = entry.given?.source ?? .standard
        standard = entry.defaultDescription
    }
}

extension HelpEntry {
    /// The help text that follows "Default:".
    fileprivate var defaultDescription: String {
        guard let range = help.firstRange(of: "Default: ") else { return "" }
        let words = help[range.upperBound...]
        return String(words.hasSuffix(".") ? words.dropLast() : words)
    }
}
