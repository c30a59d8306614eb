/// An options file from which a program takes single values, ignoring all other settings.
public struct SettingsFile {
    private let file: FlagFile

    /// Parses `text`, the content of the file at `path`, as `-options` does.
    public init(_ text: String, path: String) throws(UsageError) {
        file = try FlagFile(text, path: path)
    }

    /// The names of all settings, as they are written.
    public var names: [String] { file.values.values.map(\.name) }

    /// Returns a setting with its file and line, or `nil` if it is unset or empty.
    public subscript(name: String) -> (text: String, place: String)? {
        guard let value = file.values[name.lowercased()], !value.written.text.isEmpty else {
            return nil
        }
        return (value.written.text, "\(file.path):\(value.line)")
    }
}
