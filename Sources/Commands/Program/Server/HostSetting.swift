import Flags
import Model
import Sockets

/// Checks the flags that name hosts and domains, and says which form would work.
enum HostSetting {
    private static let lengthLimit = 253

    /// Returns whether a text is an IP address, or a name that a resolver can know.
    static func isHost(_ text: String) -> Bool {
        IPAddress(text) != nil || isName(text.hasSuffix(".") ? String(text.dropLast()) : text)
    }

    /// Throws unless the text is a host alone.
    static func check(_ text: String, _ flag: String) throws(UsageError) {
        guard !isHost(text) else { return }
        try Checked.name(text, flag)
        let meant = bareHost(of: text)
        throw UsageError(
            "-\(flag)=\(text.shellWord) is not a host name or IP address"
                + (isHost(meant) ? ": write -\(flag)=\(meant)" : ""))
    }

    /// Throws unless a server could listen on the host, which may be a wildcard or have an IPv6 zone.
    static func checkListening(_ text: String, _ flag: String) throws(UsageError) {
        guard !HostPort.isUnspecified(text), IPAddress(String(text.prefix { $0 != "%" })) == nil
        else { return }
        try check(text, flag)
    }

    /// Throws unless each address has a host that can exist.
    static func check(_ addresses: [PeerAddress], _ flag: String) throws(UsageError) {
        for address in addresses { try checkHost(of: address.http, flag) }
    }

    /// Throws unless the host of a URL or of `host:port` can exist, and so can its port if it has one.
    static func checkHost(of address: String, _ flag: String) throws(UsageError) {
        try Checked.name(address, flag)
        let place = authority(of: address)
        let host = HostPort(place)?.host ?? AdvertisedAddress.bare(place)
        guard !isHost(String(host.prefix { $0 != "%" })), !isHost(place) else { return }
        throw UsageError(
            "-\(flag): \(address.shellWord) has no valid host and port, such as "
                + "files.example.org:8080")
    }

    /// Returns a domain that the `Host` header of a request can end in.
    static func domain(_ text: String, _ flag: String) throws(UsageError) -> String {
        guard !isName(text) else { return text }
        try Checked.name(text, flag)
        let meant = String(bareHost(of: text).drop { $0 == "*" }.trimming { $0 == "." })
        throw UsageError(
            "-\(flag): no host is below \(text.shellWord); write "
                + (isName(meant)
                    ? "the domain alone, as \(meant)"
                    : "domains such as s3.example.org, in ASCII and with commas between them"))
    }

    private static func isName(_ text: String) -> Bool {
        let labels = text.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        return text.utf8.count <= lengthLimit
            && labels.allSatisfy { label in
                !label.isEmpty && label.allSatisfy { $0.isAlphanumeric || "-_".utf8.contains($0) }
            } && !text.allSatisfy { $0.isNumber || $0 == "." }
    }

    /// Returns what is between a URL's scheme and its path.
    private static func authority(of text: String) -> String {
        let start = text.firstRange(of: "//")?.upperBound ?? text.startIndex
        let hasScheme = !text[..<start].dropLast(2).contains("/")
        return String((hasScheme ? text[start...] : text[...]).prefix { $0 != "/" })
    }

    private static func bareHost(of text: String) -> String {
        let place = authority(of: text)
        return HostPort(place)?.host ?? place
    }
}
