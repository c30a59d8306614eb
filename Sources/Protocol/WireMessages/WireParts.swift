/// An encoded message in consecutive parts, so that its large byte fields need not be copied.
///
/// Most messages have only a first part, which saves them the allocation of a list.
package struct WireParts: Sendable {
    /// The length from which a byte field becomes a part of its own; a shorter one is cheaper to
    /// copy.
    package static let sharedBytes = 32 << 10

    package var first: [UInt8]
    package var rest: [[UInt8]] = []

    package init(_ bytes: [UInt8]) { first = bytes }

    /// The length of all parts.
    package var count: Int { rest.reduce(first.count) { $0 + $1.count } }
}
