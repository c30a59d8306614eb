/// An HTML fragment that escapes interpolated values.
///
/// Only string literals and other `HTML` values are treated as markup, so input from users or other
/// servers cannot inject any.
public struct HTML: Sendable, Hashable, ExpressibleByStringInterpolation {
    /// The HTML source.
    public private(set) var markup: String

    /// Creates a fragment from a trusted literal, without escaping.
    public init(stringLiteral value: String) { markup = value }

    /// Creates a fragment from an interpolated literal.
    public init(stringInterpolation: StringInterpolation) { markup = stringInterpolation.markup }

    /// Escapes `text` and renders the parts between backticks as `<code>`.
    public init(commands text: String) {
        markup = ""
        var part = String.UnicodeScalarView()
        var isCode = false
        var isQuoted = false
        for scalar in text.unicodeScalars {
            // A backtick inside shell quotes belongs to the command. An escaped quote (\') does not
            // start a quoted word.
            if isCode, scalar == "'", isQuoted || part.last != "\\" { isQuoted.toggle() }
            guard scalar == "`", !isQuoted else {
                part.append(scalar)
                continue
            }
            self += isCode ? "<code>\(String(part))</code>" : "\(String(part))"
            part = String.UnicodeScalarView()
            isCode = !isCode
        }
        self += isCode ? "<code>\(String(part))</code>" : "\(String(part))"
    }

    /// Appends `right` to `left`.
    public static func += (left: inout HTML, right: HTML) { left.markup += right.markup }

    /// Escapes `text` for use in element content or a quoted attribute.
    public static func escape(_ text: String) -> String {
        func isPlain(_ byte: UInt8) -> Bool {
            switch byte {
            case 0x22, 0x26, 0x27, 0x3c, 0x3e, 0x7f, ..<0x20: false
            default: true
            }
        }
        guard !text.utf8.allSatisfy(isPlain) else { return text }
        var safe = ""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "&": safe += "&amp;"
            case "<": safe += "&lt;"
            case ">": safe += "&gt;"
            case "\"": safe += "&#34;"
            case "'": safe += "&#39;"
            case "\n", "\t": safe += " "
            case ..<" ", "\u{7f}": safe += "\u{fffd}"
            default: safe.unicodeScalars.append(scalar)
            }
        }
        return safe
    }

    /// Builds a fragment from literal markup and escaped values.
    public struct StringInterpolation: StringInterpolationProtocol {
        fileprivate var markup = ""

        /// Creates an empty builder.
        public init(literalCapacity: Int, interpolationCount: Int) {
            markup.reserveCapacity(literalCapacity + 16 * interpolationCount)
        }

        /// Appends literal markup without escaping.
        public mutating func appendLiteral(_ literal: String) { markup += literal }

        /// Appends a fragment without escaping.
        public mutating func appendInterpolation(_ piece: HTML) { markup += piece.markup }

        /// Appends fragments without escaping.
        public mutating func appendInterpolation(_ pieces: [HTML]) {
            for piece in pieces { markup += piece.markup }
        }

        /// Appends the escaped description of `value`.
        public mutating func appendInterpolation<Value: CustomStringConvertible>(_ value: Value) {
            markup += HTML.escape(value.description)
        }
    }
}

extension HTML {
    /// Returns a usage bar that is filled to the fraction `share`.
    ///
    /// `garbage` is the fraction of the whole bar that is used but reclaimable. The bar is hidden
    /// from screen readers, so show the value as text too.
    public static func bar(_ share: Double, garbage: Double = 0) -> HTML {
        bar(share, garbage, "")
    }

    /// Returns a disk usage percentage with a bar, which is red if the disk is nearly full.
    public static func disk(_ share: Double, garbage: Double) -> HTML {
        let isFull = share >= HealthIssue.fullShare
        return "\(Int((share * 100).rounded(.down))) %\(bar(share, garbage, isFull ? " full" : ""))"
    }

    private static func bar(_ share: Double, _ garbage: Double, _ kind: HTML) -> HTML {
        func percent(_ share: Double) -> Int { Int((min(max(share, 0), 1) * 100).rounded()) }
        let full = percent(share)
        let waste = min(percent(garbage), percent(share))
        return """
            <span class="bar\(kind)" aria-hidden="true"><i style="width:\(full - waste)%"></i>\
            <i class="waste" style="width:\(waste)%"></i></span>
            """
    }

    /// Formats an integer with thousands separators.
    public static func number(_ value: some BinaryInteger) -> String {
        var text = ""
        let digits = Array("\(value)")
        for (place, digit) in digits.enumerated() {
            let left = digits.count - place
            if place > 0, left % 3 == 0, digits[place - 1] != "-" { text.append(",") }
            text.append(digit)
        }
        return text
    }
}
