/// A name that is compared by its bytes, as file systems, protobuf and SeaweedFS compare it.
///
/// `String` treats canonically equivalent text as equal, such as `é` and `e` with a combining accent.
package struct ExactName: Sendable, Hashable, Comparable {
    package let text: String

    package init(_ text: String) { self.text = text }

    /// Whether both have the same bytes.
    package static func == (left: Self, right: Self) -> Bool { left.text.isExactly(right.text) }

    /// Orders by bytes.
    package static func < (left: Self, right: Self) -> Bool {
        left.text.utf8.lexicographicallyPrecedes(right.text.utf8)
    }

    /// The names in byte order, without duplicates.
    package static func distinct(_ names: some Sequence<String>) -> [String] {
        Set(names.map(ExactName.init)).sorted().map(\.text)
    }
}

extension String {
    /// Whether both have the same bytes; see ``ExactName``.
    package func isExactly(_ other: String) -> Bool { utf8.elementsEqual(other.utf8) }
}
