/// A type that a flag's value is read as.
public protocol FlagValue {
    /// The value that `argument` writes; `nil` when it writes none.
    init?(argument: String)
    /// The spellings there are, when they are few; empty otherwise.
    static var choices: [String] { get }
    /// The value as it is written on a command line.
    var argument: String { get }
}

extension FlagValue {
    /// None: there are too many to list.
    public static var choices: [String] { [] }
    /// The value as text.
    public var argument: String { "\(self)" }
}

extension FlagValue where Self: RawRepresentable & CaseIterable, RawValue == String {
    /// The case of that name, in any letter case.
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
    /// The value that the text describes.
    public init?(argument: String) { self.init(argument) }
}

/// A value that a flag must give; without arguments it stands in while the rest of the command line is read.
public protocol RequiredFlagValue: FlagValue {
    /// Any value.
    init()
}

extension String: RequiredFlagValue {}
extension Int: RequiredFlagValue {}
extension UInt32: RequiredFlagValue {}
extension UInt64: RequiredFlagValue {}
extension Double: RequiredFlagValue {}

extension Bool: FlagValue {
    /// A switch in the usual spellings, which include those of SeaweedFS.
    public init?(argument: String) {
        switch argument.lowercased() {
        case "1", "t", "true", "yes", "on": self = true
        case "0", "f", "false", "no", "off": self = false
        default: return nil
        }
    }
}
