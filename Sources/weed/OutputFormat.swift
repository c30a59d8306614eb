internal import Flags
internal import Wire

/// How a command prints what it found.
enum OutputFormat: String, CaseIterable, FlagValue {
    /// For people.
    case text
    /// For programs: names of fields stay as they are.
    case json

    /// The flag that chooses.
    init(_ flags: FlagReader, default format: OutputFormat = .text) {
        self = flags.value("o", default: format, "Output format. JSON field names are stable.")
    }

    /// Prints a result as text, or as a JSON object with these fields.
    func print(_ text: String, fields: (inout JSONWriter) -> Void) {
        guard self == .json else { return Terminal.out(text) }
        var json = JSONWriter(pretty: true)
        json.object(fields)
        Terminal.out(json.text)
    }
}
