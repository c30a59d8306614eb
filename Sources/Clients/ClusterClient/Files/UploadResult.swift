import ReplicaControl

/// The result of uploading one file; its JSON is that of SeaweedFS, plus `path`.
package struct UploadResult: Sendable, Equatable {
    /// The name without directories.
    package var fileName: String
    /// `host:port/fid`.
    package var url = ""
    package var fid = ""
    /// The size in bytes.
    package var size: UInt64 = 0
    /// The error message if the upload failed.
    package var error: String?
    /// The path relative to the uploaded directory.
    package var path: String?
    /// The id that a list had for the file before it changed or was damaged.
    package var earlierFid: String?
    /// Why the copy that a list had could not be read, if the file is stored again for that reason.
    package var loss: String?
    var failure: ClusterError?

    package init(
        fileName: String, url: String = "", fid: String = "", size: UInt64 = 0,
        error: String? = nil, path: String? = nil
    ) {
        self.url = url
        self.fid = fid
        self.size = size
        self.fileName = fileName
        self.error = error
        self.path = path
    }

    /// A JSON array of results.
    package static func json(_ results: [UploadResult]) -> String {
        var json = JSONWriter()
        json.array { list in
            for result in results {
                list.object {
                    $0.field("fileName", result.fileName)
                    if !result.url.isEmpty { $0.field("url", result.url) }
                    if !result.fid.isEmpty { $0.field("fid", result.fid) }
                    if result.size > 0 { $0.field("size", result.size) }
                    if let error = result.error { $0.field("error", error) }
                    if let path = result.path { $0.field("path", path) }
                    if let earlier = result.earlierFid { $0.field("earlierFid", earlier) }
                    if let loss = result.loss { $0.field("loss", loss) }
                }
            }
        }
        return json.text
    }
}
