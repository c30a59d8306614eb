/// The origins of web pages, in each of which one `*` stands for any text.
package struct OriginList: Sendable {
    /// Says why a pattern can match no origin that a browser sends.
    package struct Invalid: Error, CustomStringConvertible {
        package let description: String
    }

    private let patterns: [String]

    package init(_ patterns: [String]) throws(Invalid) {
        if let wrong = patterns.first(where: { !Self.canMatch($0) }) {
            throw Invalid(
                description:
                    "no browser sends the origin \(wrong.debugDescription): write each one like "
                    + "https://app.example.org or http://localhost:3000, in lowercase, "
                    + "without a path, a final slash or the default port")
        }
        self.patterns = patterns
    }

    func contains(_ origin: String) -> Bool { Wildcard.fits(origin, anyOf: patterns) }

    private static func canMatch(_ pattern: String) -> Bool {
        // Pages in files and sandboxes have the origin `null`.
        if pattern == "null" { return true }
        guard pattern.count(where: { $0 == "*" }) <= 1,
            pattern.allSatisfy({
                $0.isASCII && ($0.isLowercase || $0.isNumber || "+-._:/[]*".contains($0))
            })
        else { return false }
        let parts = pattern.split(separator: "://", omittingEmptySubsequences: false)
        guard parts.count <= 2, let host = parts.last, !host.isEmpty, !host.contains("/") else {
            return false
        }
        guard parts.count == 2 else {
            // The wildcard has to supply the end of the scheme.
            return host.drop(while: \.isLetter).first == "*"
        }
        let defaultPort = ["http": ":80", "https": ":443"][parts[0]]
        return !parts[0].isEmpty && !(defaultPort.map(host.hasSuffix) ?? false)
    }
}
