/// The address of the S3 port as the console's users reach it.
package struct S3Endpoint: Sendable, CustomStringConvertible {
    /// The address for the page, which puts its own host in the place of a `*`.
    let pattern: String
    package let description: String

    /// Creates the address of a port on the host by which the console was reached.
    package init(scheme: String, port: Int) {
        pattern = "\(scheme)://*:\(port)"
        description = "port \(port)"
    }

    /// Parses `http://host[:port]` or `https://host[:port]`; a path would not match any signature.
    package init?(_ text: String) {
        let url = text.lowercased().dropLast(text.hasSuffix("/") ? 1 : 0)
        guard let scheme = ["http://", "https://"].first(where: { url.hasPrefix($0) }) else {
            return nil
        }
        var host = url.dropFirst(scheme.count)
        if !host.hasSuffix("]"), let colon = host.lastIndex(of: ":") {
            let digits = host[colon...].dropFirst()
            guard digits.allSatisfy(\.isNumber), let port = UInt16(digits), port > 0 else {
                return nil
            }
            host = host[..<colon]
        }
        let isValid =
            host.hasPrefix("[") && host.hasSuffix("]")
            ? host.dropFirst().dropLast().allSatisfy { $0.isHexDigit || ":.".contains($0) }
            : host.allSatisfy { $0.isLetter || $0.isNumber || "-._".contains($0) }
        guard isValid, !host.isEmpty, host.allSatisfy(\.isASCII) else { return nil }
        pattern = String(url)
        description = pattern
    }
}
