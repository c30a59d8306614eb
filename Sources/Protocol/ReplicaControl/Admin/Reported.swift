/// An enum value in a master's JSON, kept as text so that values from later releases still decode.
package struct Reported<Name: RawRepresentable<String> & Sendable>: Sendable, Codable,
    CustomStringConvertible
{
    package let description: String

    /// The value, or `nil` if this release does not know it.
    package var name: Name? { Name(rawValue: description) }

    package init(_ name: Name) { description = name.rawValue }

    package init(from decoder: any Decoder) throws {
        description = try decoder.singleValueContainer().decode(String.self)
    }

    package func encode(to encoder: any Encoder) throws { try description.encode(to: encoder) }

    package static func == (reported: Self, name: Name) -> Bool {
        reported.description == name.rawValue
    }

    package static func != (reported: Self, name: Name) -> Bool { !(reported == name) }
}
