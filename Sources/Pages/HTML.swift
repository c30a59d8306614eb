/// A piece of a page.
///
/// Whatever is put into a literal is text, unless it is a piece of a page itself: so nothing that a user sent or
/// another server said can become markup.
public struct HTML: Sendable, Hashable, ExpressibleByStringInterpolation {
    /// The markup.
    public private(set) var markup: String

    /// Markup that is part of the program.
    public init(stringLiteral value: String) { markup = value }

    /// A literal with values in it.
    public init(stringInterpolation: StringInterpolation) { markup = stringInterpolation.markup }

    /// What stands between backquotes as code.
    public init(commands text: String) {
        markup = ""
        var (part, isCode, isQuoted) = (String.UnicodeScalarView(), false, false)
        for scalar in text.unicodeScalars {
            // A backquote in a quoted word is part of the command; \' between two quotes opens nothing.
            if isCode, scalar == "'", isQuoted || part.last != "\\" { isQuoted.toggle() }
            guard scalar == "`", !isQuoted else {
                part.append(scalar)
                continue
            }
            self += isCode ? "<code>\(String(part))</code>" : "\(String(part))"
            (part, isCode) = (String.UnicodeScalarView(), !isCode)
        }
        self += isCode ? "<code>\(String(part))</code>" : "\(String(part))"
    }

    /// Puts a piece behind another.
    public static func += (left: inout HTML, right: HTML) { left.markup += right.markup }

    /// Text that is safe between tags and in quotes.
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

    /// Collects a literal and the values in it.
    public struct StringInterpolation: StringInterpolationProtocol {
        fileprivate var markup = ""

        /// Nothing yet.
        public init(literalCapacity: Int, interpolationCount: Int) {
            markup.reserveCapacity(literalCapacity + 16 * interpolationCount)
        }

        /// Takes markup as it is.
        public mutating func appendLiteral(_ literal: String) { markup += literal }

        /// Takes a piece of a page as it is.
        public mutating func appendInterpolation(_ piece: HTML) { markup += piece.markup }

        /// Takes pieces of a page one after the other.
        public mutating func appendInterpolation(_ pieces: [HTML]) {
            for piece in pieces { markup += piece.markup }
        }

        /// Takes anything else as text.
        public mutating func appendInterpolation<Value: CustomStringConvertible>(_ value: Value) {
            markup += HTML.escape(value.description)
        }
    }
}

extension HTML {
    /// A bar of which so much is full; `garbage` is the part of that which a compaction would free.
    ///
    /// What it says stands beside it as text.
    public static func bar(_ share: Double, garbage: Double = 0) -> HTML {
        bar(share, garbage, "")
    }

    /// How full a disk is; red when hardly anything is left.
    public static func disk(_ share: Double, garbage: Double) -> HTML {
        let isFull = share >= Trouble.fullShare
        return "\(Int((share * 100).rounded(.down))) %\(bar(share, garbage, isFull ? " full" : ""))"
    }

    private static func bar(_ share: Double, _ garbage: Double, _ kind: HTML) -> HTML {
        func percent(_ share: Double) -> Int { Int((min(max(share, 0), 1) * 100).rounded()) }
        let (full, waste) = (percent(share), min(percent(garbage), percent(share)))
        return """
            <span class="bar\(kind)" aria-hidden="true"><i style="width:\(full - waste)%"></i>\
            <i class="waste" style="width:\(waste)%"></i></span>
            """
    }

    /// A number with its thousands apart.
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
