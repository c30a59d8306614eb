/// The limits of a token that allows nothing but the upload of one new file.
package struct UploadLimits: Sendable, Equatable {
    /// The most content types that a master puts into a token, because the token must fit into a
    /// URL.
    package static let typeLimit = 32

    /// The maximum size of the file; `nil` leaves it to the server.
    package var maxBytes: UInt64?
    /// The allowed content types, such as `image/png` or `image/*`; `nil` allows all.
    package var types: [String]?

    package init(maxBytes: UInt64? = nil, types: [String]? = nil) {
        self.maxBytes = maxBytes
        self.types = types
    }

    /// Returns whether `text` is a content type without parameters, or a pattern such as `image/*`.
    package static func isPattern(_ text: String) -> Bool {
        let halves = text.split(separator: "/", omittingEmptySubsequences: false)
        func isName(_ name: Substring) -> Bool {
            !name.isEmpty
                && name.allSatisfy {
                    $0.isASCII && ($0.isLetter || $0.isNumber || "+-._".contains($0))
                }
        }
        return text.utf8.count <= 100 && halves.count == 2 && isName(halves[0])
            && (halves[1] == "*" || isName(halves[1]))
    }

    /// Returns whether a file may be stored with this `Content-Type`.
    package func allows(type: String) -> Bool {
        guard let types else { return true }
        // A header may list several types, and a browser obeys the last. A slash after a comma
        // shows such a list, whereas a parameter such as `codecs=vp8,opus` has none.
        let hasSecondType = type.utf8.drop { $0 != UInt8(ascii: ",") }.contains(UInt8(ascii: "/"))
        let words = type.lowercased().prefix { $0 != ";" }.split(separator: " ")
        guard !hasSecondType, words.count == 1,
            Self.isPattern(String(words[0]))
        else { return false }
        let names = [String(words[0]), words[0].prefix { $0 != "/" } + "/*"]
        return types.contains { names.contains($0.lowercased()) }
    }
}
