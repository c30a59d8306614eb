import Bytes
import FoundationEssentials
import HTTPServer

/// Parses the custom headers stored with a file, which SeaweedFS calls pairs.
enum ReadPairs {
    /// The headers that the server controls, and that stored headers cannot override.
    private static let reserved: Set<String> = [
        "accept-ranges", "connection", "content-length", "content-range", "date", "etag",
        "keep-alive", "last-modified", "proxy-connection", "server", "te", "trailer",
        "transfer-encoding", "upgrade", "x-file-store",
    ]

    /// Parses a stored JSON object of strings into headers, sorted by name.
    ///
    /// Malformed JSON yields no headers. Invalid and reserved names are dropped.
    static func parse(_ json: ByteBuffer?) -> [(name: String, value: String)] {
        guard let json, json.readableBytes > 0 else { return [] }
        let data = unsafe json.withUnsafeReadableBytes { unsafe Data($0) }
        guard let pairs = try? JSONDecoder().decode([String: String].self, from: data) else {
            return []
        }
        return pairs.filter { isName($0.key) && !reserved.contains($0.key.lowercased()) }
            .sorted { $0.key < $1.key }.map { (name: $0.key, value: $0.value) }
    }

    /// Whether `text` is a valid header name (RFC 9110, section 5.6.2).
    static func isName(_ text: String) -> Bool {
        !text.isEmpty && text.utf8.allSatisfy(\.isTokenByte)
    }
}
