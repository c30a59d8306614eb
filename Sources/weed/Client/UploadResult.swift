internal import Wire

/// What became of one file; its JSON is that of SeaweedFS, plus `path`.
struct UploadResult: Sendable, Equatable {
    /// The name without directories.
    var fileName: String
    /// `host:port/fid`.
    var url = ""
    /// Where it is stored.
    var fid = ""
    /// Its bytes.
    var size: UInt64 = 0
    /// Why it is not stored.
    var error: String?
    /// Its path below the uploaded directory.
    var path: String?

    /// Prints results: a JSON array, or a line for each with errors on standard error.
    static func print(_ results: [UploadResult], as format: OutputFormat) {
        guard format == .text else { return Terminal.out(json(results)) }
        for result in results {
            let name = Terminal.line(result.path ?? result.fileName)
            if let error = result.error {
                Terminal.error("weed: \(name): \(Terminal.line(error))")
            } else {
                Terminal.out("\(result.fid)\t\(name)")
            }
        }
    }

    /// A JSON array of results.
    static func json(_ results: [UploadResult]) -> String {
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
                }
            }
        }
        return json.text
    }
}
