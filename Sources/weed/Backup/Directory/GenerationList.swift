internal import FoundationEssentials
internal import Model
internal import Wire

/// What `weed restore -list` prints.
struct GenerationList {
    private struct Row {
        var generation: Generation
        /// Volumes that it has whole, volumes that it has in part or not at all, and their bytes.
        var whole = 0, incomplete = 0
        var bytes: UInt64 = 0

        var state: String {
            generation.finished == nil ? "unfinished" : incomplete > 0 ? "incomplete" : "complete"
        }
    }

    private var rows: [Row] = []

    init(_ directory: BackupDirectory, only wanted: Int?, _ scope: VolumeScope) throws {
        _ = try GenerationReader.number(wanted, in: directory)
        for number in try directory.generations() where number == wanted ?? number {
            guard let generation = try? directory.generation(number) else {
                Terminal.error("weed: the record of generation \(number) is damaged")
                continue
            }
            var row = Row(generation: generation)
            let names = generation.volumes.compactMap { VolumeName(baseName: $0) }
            for name in names where scope.contains(name) {
                let backup = try? directory.history(of: name.id).backup(number)
                if let backup, backup.content == nil { continue }
                if backup?.content?.isWhole == true { row.whole += 1 } else { row.incomplete += 1 }
                row.bytes += backup?.content?.length ?? 0
            }
            if scope.isEverything || row.whole + row.incomplete > 0 { rows.append(row) }
        }
    }

    func print(as format: OutputFormat) {
        guard format == .json else {
            var table = TextTable("GENERATION#", "STARTED", "STATE", "VOLUMES#", "SIZE#")
            for row in rows {
                let time = Date(timeIntervalSince1970: Double(row.generation.started))
                table.add(
                    "\(row.generation.number)", time.formatted(.iso8601), row.state,
                    "\(row.whole) of \(row.whole + row.incomplete)", Quantity.size(row.bytes))
            }
            return Terminal.out(table.text)
        }
        var json = JSONWriter(pretty: true)
        json.array {
            for row in rows {
                $0.object {
                    $0.field("generation", row.generation.number)
                    $0.field("started", row.generation.started)
                    $0.field("state", row.state)
                    $0.field("wholeVolumes", row.whole)
                    $0.field("volumes", row.whole + row.incomplete)
                    $0.field("bytes", row.bytes)
                }
            }
        }
        Terminal.out(json.text)
    }
}
