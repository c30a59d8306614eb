import Model
package import Platform

/// Supplies pages from open shard files, without a server.
package struct FilePages: PageSource, Sendable {
    private let format: ShardFormat
    private let files: [(number: Int, file: ShardFile)]

    /// Creates a source, which ignores the files of other attempts at the encoding.
    package init(_ format: ShardFormat, files: [(number: Int, file: any DiskFile)]) {
        self.format = format
        self.files = files.map { (number: $0.number, file: ShardFile($0.file)) }
            // A file whose header cannot be read may still have intact pages.
            .filter { (try? $0.file.header())?.belongs(to: format) ?? true }
    }

    package var candidates: [Int] { Array(0..<format.ratio.total) }

    package func fetch(_ requests: [PageRequest]) -> [PageRun?] {
        requests.map { request in
            var merged: PageRun?
            for (number, file) in files where number == request.shard && merged?.isIntact != true {
                guard let run = try? file.read(request.pages, of: number, format) else { continue }
                if merged == nil { merged = run } else { merged?.fill(from: run) }
            }
            return merged
        }
    }
}
