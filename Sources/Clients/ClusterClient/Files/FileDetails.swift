package import HTTPClient
import HTTPServer

/// What the response to a HEAD says about a file.
package struct FileDetails: Sendable {
    package let name: String?
    package let type: String?
    /// The size of the whole file, without compression.
    package let size: UInt64
    /// The modification time in Unix seconds.
    package let modified: Int64?
    package let eTag: String?
    package let isChunked: Bool

    package init(_ head: ResponseHead) {
        name = head.header("content-disposition").flatMap(DispositionName.parse)
        type = head.header("content-type")
        size = head.header("content-length").flatMap { UInt64($0) } ?? 0
        modified = head.header("last-modified").flatMap { HTTPDate.parse($0.utf8.span) }
        eTag = head.header("etag")?.filter { $0 != "\"" }
        isChunked = head.header("x-file-store") == "chunked"
    }
}
