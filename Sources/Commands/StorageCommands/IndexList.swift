import ClusterClient
import CommandSupport
import Flags
import Model
import Needles
import Platform
import ReplicaControl

/// `weed index list`: prints the index entries of volumes in key order.
struct IndexList: Runnable {
    static let command = Command(
        "list", "List key, file id, offset, size and state of each file, in key order.",
        details: """
            weed index list -dir=./data -volumeId=3 -from=1000 -to=0x7ff
            weed index list -dir=/disk1,/disk2 -state=live -o json

            JSON is one object per line. The size is the record's size field: data and metadata.
            For a BlobStore of the Swift library, it lists the keys and the sizes of their values.
            """, IndexList.init)

    /// The values of `-state`.
    enum Filter: String, CaseIterable, FlagValue { case all, live, deleted, damaged }

    private(set) var selection: VolumeSelection
    let from, to: String?
    let filter: Filter
    let format: OutputFormat

    init(_ flags: FlagReader) {
        selection = VolumeSelection(flags)
        from = flags.optional("from", "The first key: decimal, hex after 0x, or a file id.")
        to = flags.optional("to", "The last key, inclusive.")
        filter = flags.value("state", default: .all, "Only files in this state.")
        format = OutputFormat(flags)
        selection.numbers.readArguments(flags)
    }

    func check() throws {
        guard selection.blobStore != nil else { return try target.selection.check() }
        guard filter == .all || filter == .live else {
            throw UsageError("-state=\(filter) is for volumes; a BlobStore lists its live keys")
        }
    }

    /// The range of keys, and the selection with any volume that a file id in `-from` or `-to`
    /// names.
    private var target: (selection: VolumeSelection, keys: ClosedRange<NeedleKey>) {
        get throws {
            var selection = selection
            let first = try from.map { try selection.key($0) } ?? 0
            let last = try to.map { try selection.key($0) } ?? .max
            guard first <= last else {
                throw UsageError("-from (key \(first)) is greater than -to (key \(last))")
            }
            return (selection, first...last)
        }
    }

    func run() throws {
        if let store = selection.blobStore {
            return try BlobStoreTools(store, format: format).list(from: from, through: to)
        }
        let (selection, keys) = try target
        let volumes = try selection.volumes()
        if volumes.isEmpty { selection.noteNoVolumes() }
        var output = StandardOutput()
        var failures = VolumeFailures(isSingle: selection.volumeID != nil)
        if format == .text { output.line(Self.columns("KEY", "FID", "OFFSET", "SIZE", "STATE")) }
        for volume in volumes where output.isOpen {
            do throws(NeedleError) {
                let found = try volume.inspector().list(keys: keys) { rows in
                    for row in rows where filter == .all || filter.rawValue == row.state.rawValue {
                        output.line(line(row, volume.name))
                    }
                    return output.isOpen
                }
                output.flush()
                for problem in found.problems { Terminal.error("weed: \(problem)") }
                if let failure = IndexCommand.failure(problems: found.problemCount, volume) {
                    failures.add(failure, of: volume)
                }
            } catch {
                failures.add(CommandFailure(error), of: volume)
            }
        }
        try output.finish()
        try failures.check(of: volumes.count)
    }

    /// Formats one entry, as columns or as a JSON object.
    private func line(_ row: IndexInspector.Row, _ volume: VolumeName) -> String {
        let fid = row.cookie.map { FileID(volume: volume.id, key: row.key, cookie: $0).description }
        guard format == .json else {
            return Self.columns(
                String(row.key), fid ?? "\(volume.id),?", row.offset.map { String($0) } ?? "-",
                row.size.map { String($0) } ?? "-", row.state.rawValue)
        }
        var json = JSONWriter()
        json.object { json in
            json.field("volume", volume.id)
            json.field("collection", PathText.shown(volume.collection))
            json.field("key", row.key)
            json.key("fid")
            if let fid { json.value(fid) } else { json.null() }
            json.key("offset")
            if let offset = row.offset { json.value(offset) } else { json.null() }
            json.key("size")
            if let size = row.size { json.value(size) } else { json.null() }
            json.field("state", row.state.rawValue)
            json.field("indexed", !row.isAboveWatermark)
        }
        return json.text
    }

    /// Formats one output line.
    ///
    /// The column widths are fixed, because lines are printed before all entries have been read.
    private static func columns(
        _ key: String, _ fid: String, _ offset: String, _ size: String, _ state: String
    ) -> String {
        var line = ""
        line.reserveCapacity(80)
        for (text, width) in [(key, 12), (fid, 24), (offset, 14), (size, 12)] {
            line += text
            line += String(repeating: " ", count: max(1, width - text.utf8.count))
        }
        return line + state
    }
}
