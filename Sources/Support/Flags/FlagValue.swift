/// A type that can be parsed from a flag's value.
public protocol FlagValue {
    /// Parses `argument`, or returns `nil` if it is invalid.
    init?(argument: String)
    /// The valid values of an enumeration; empty for other types.
    static var choices: [String] { get }
    /// Whether a value is a comma-separated list, so that its flag must not be repeated.
    static var isList: Bool { get }
    /// The value as it is written on a command line.
    var argument: String { get }
}

extension FlagValue {
    /// Empty by default.
    public static var choices: [String] { [] }
    /// False by default.
    public static var isList: Bool { false }
    /// The value as text.
    public var argument: String { "\(self)" }
}

extension FlagValue where Self: RawRepresentable & CaseIterable, RawValue == String {
    /// Matches `argument` against the raw values, ignoring letter case.
    public init?(argument: String) {
        let name = argument.lowercased()
        guard let found = Self.allCases.first(where: { $0.rawValue.lowercased() == name }) else {
            return nil
        }
        self = found
    }
    /// The names of the cases.
    public static var choices: [String] { allCases.map(\.rawValue) }
    /// The name of the case.
    public var argument: String { rawValue }
}

extension FlagValue where Self: LosslessStringConvertible {
    /// Parses `argument` with the type's string initializer.
    public init?(argument: String) { self.init(argument) }
}

/// A type that can be used for a required flag.
public protocol RequiredFlagValue: FlagValue {
    /// Creates an arbitrary value, which lets parsing continue when the flag is missing.
    init()
}

extension String: RequiredFlagValue {}
extension Int: RequiredFlagValue {}
extension UInt32: RequiredFlagValue {}
extension UInt64: RequiredFlagValue {}
extension Double: RequiredFlagValue {}

extension Bool: FlagValue {
    /// Parses the common Boolean spellings, including all that SeaweedFS accepts.
    public init?(argument: String) {
        switch argument.lowercased() {
        case "1", "t", "true", "yes", "on": self = true
        case "0", "f", "false", "no", "off": self = false
        default: return nil
        }
    }
}
