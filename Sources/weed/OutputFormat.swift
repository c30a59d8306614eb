internal import Flags

/// How a command prints what it found.
enum OutputFormat: String, CaseIterable, FlagValue {
    /// For people.
    case text
    /// For programs: names of fields stay as they are.
    case json

    /// The flag that chooses.
    init(_ flags: FlagReader) {
        self = flags.value("o", default: .text, "Output format. JSON field names are stable.")
    }
}
