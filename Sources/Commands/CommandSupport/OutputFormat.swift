package import Flags
package import ReplicaControl

/// The output format of a command.
package enum OutputFormat: String, CaseIterable, FlagValue {
    case text
    /// JSON with stable field names.
    case json

    /// Reads the `-o` flag.
    package init(_ flags: FlagReader, default format: OutputFormat = .text) {
        flags.accept("json", for: "o", value: "json")
        self = flags.value("o", default: format, "Output format. JSON field names are stable.")
    }

    /// Prints a result as text, or as a JSON object with these fields.
    package func print(_ text: String, fields: (inout JSONWriter) -> Void) {
        guard self == .json else { return Terminal.out(text) }
        var json = JSONWriter(pretty: true)
        json.object(fields)
        Terminal.out(json.text)
    }
}
