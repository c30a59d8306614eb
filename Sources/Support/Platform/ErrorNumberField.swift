/// The field, such as `(errno 28)`, in which an error's text carries the number of a failed call.
///
/// Programs match the cases of the library's public error, which hold only a text, so those cannot
/// get a second value. All other errors store the number itself.
package enum ErrorNumberField {
    private static let opening = "(errno "

    /// Returns the field for `code`.
    package static func text(_ code: CInt) -> String { "\(opening)\(code))" }

    /// Returns the number in the last field of `text`; an earlier one may be part of a path.
    package static func value(in text: String) -> CInt? {
        guard let start = text.ranges(of: opening).last?.upperBound,
            let end = text[start...].firstIndex(of: ")")
        else { return nil }
        return CInt(text[start..<end])
    }
}
