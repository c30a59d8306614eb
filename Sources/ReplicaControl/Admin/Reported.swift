/// A name as a master has sent it; one from a later release is kept as text, and equals no known name.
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
