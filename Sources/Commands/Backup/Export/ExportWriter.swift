import ClusterClient
import Model

/// Finds a free path for each exported file, and counts what has become of them.
struct ExportWriter {
    private let target: any ExportTarget
    private var saved = 0
    private var present = 0
    private var renamed = 0
    private var simplified = 0

    init(_ target: any ExportTarget) { self.target = target }

    /// Saves a file under its name or a similar one, and returns that path.
    ///
    /// With `marksChanges`, a name that is no safe path never takes the place of one that is.
    @discardableResult
    mutating func save(
        _ content: ExportContent, as name: [UInt8], suffix: String = "", id: FileID,
        modified: UInt64?, marksChanges: Bool = false
    ) throws -> ExportPath {
        for (form, wanted) in [name, ExportPath.portable(name), []].enumerated() {
            let paths = ExportPath.candidates(for: wanted, suffix: suffix, id: id)
            for (number, path) in paths.enumerated() {
                if marksChanges, number == 0, path.bytes != name { continue }
                let attempt = try target.add(content, at: path, modified: modified)
                if attempt == .taken { continue }
                if attempt == .refused { break }
                saved += 1
                if attempt == .present { present += 1 }
                if form > 0 { simplified += 1 } else if number > 0 { renamed += 1 }
                return path
            }
        }
        throw SkippedFile(description: "all names for it are taken, or refused by the file system")
    }

    /// Completes the output, and prints the counts.
    func finish(hasProblems: Bool, lacksVolumes: Bool, console: any Console) throws {
        let remark = try target.finish(
            saved == 0 && hasProblems ? .nothing : lacksVolumes ? .someVolumes : .allVolumes)
        let notes = [
            (present, "were there already"),
            (renamed, "names were taken, and got ~ and the file id"),
            (simplified, "names were refused by the file system, and were simplified"),
        ].filter { $0.0 > 0 }.map { "; \($0.0) \($0.1)" }
        console.notice("exported \(saved) files\(notes.joined())")
        if let remark { console.notice(remark) }
    }
}

/// The failure of one file, after which an export goes on.
struct SkippedFile: Error, CustomStringConvertible {
    let description: String
}
