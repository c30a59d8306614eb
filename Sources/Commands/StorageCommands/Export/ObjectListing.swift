import Backup
import ClusterClient
import CommandSupport
import Model
import ReplicaControl

/// The list of objects that `weed export -bucket` prints, in columns or as JSON Lines.
enum ObjectListing {
    static func print(_ exporter: inout BucketExporter, as format: OutputFormat) throws {
        var output = StandardOutput()
        if format == .text { output.line("name\tsize\tmodified") }
        let result = Result {
            try exporter.list { bytes, size, modified in
                let name = String(decoding: bytes, as: UTF8.self)
                var json = JSONWriter()
                json.object {
                    $0.field("name", name)
                    $0.field("size", size)
                    $0.field("modified", modified)
                }
                output.line(
                    format == .json
                        ? json.text
                        : "\(Terminal.line(name))\t\(size)\t\(ExportTime.text(modified))")
                return output.isOpen
            }
        }
        try output.finish()
        try result.get()
    }
}
