/// An enum value in a master's JSON, kept as text so that values from later releases still decode.
package struct Reported<Name: RawRepresentable<String> & Sendable>: Sendable, Decodable,
    CustomStringConvertible
{
    package let description: String

    package init(from decoder: any Decoder) throws {
        description = try decoder.singleValueContainer().decode(String.self)
    }

    package static func == (reported: Self, name: Name) -> Bool {
        reported.description == name.rawValue
    }

    package static func != (reported: Self, name: Name) -> Bool { !(reported == name) }
}
