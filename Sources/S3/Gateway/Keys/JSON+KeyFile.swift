import Model

extension JSON {
    private static let keyFileDepthLimit = 16

    /// Parses a key file, which a malformed value in a remark must not keep from working.
    static func keyFile(_ bytes: [UInt8]) -> JSON? {
        let json = try? JSON(bytes, depthLimit: keyFileDepthLimit, keepsUnreadable: true)
        return json?.content == .unreadable ? nil : json
    }

    /// Returns the first field with this name in camel case, which is the one that the gateway reads.
    subscript(camelName: String) -> JSON? { fields?.first { $0.camelName == camelName }?.value }

    /// Whether the value is `null` or an empty list.
    var isNothing: Bool { content == .null || items == [] }
}

extension JSON.Field {
    /// The name in camel case, because SeaweedFS also accepts `access_key` for `accessKey`.
    var camelName: String {
        let words = name.split(separator: "_")
        guard words.count > 1, name.first != "_", name.last != "_" else { return name }
        return words[0].lowercased()
            + words.dropFirst().map { $0.prefix(1).uppercased() + $0.dropFirst().lowercased() }
            .joined()
    }
}
