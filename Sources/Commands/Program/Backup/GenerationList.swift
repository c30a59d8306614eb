import Backup
import CommandSupport
import Model
import Platform
import ReplicaControl

/// The output of `weed backup list`: one row for each generation (backup run).
struct GenerationList {
    let summaries: [GenerationSummary]

    func print(as format: OutputFormat) { Terminal.out(format == .json ? json : table) }

    private var table: String {
        var table = TextTable("GENERATION#", "STARTED", "STATE", "VOLUMES#", "SIZE#")
        for row in summaries {
            let time = Timestamp(seconds: row.generation.started)
            table.add(
                "\(row.generation.number)", time.utcText, row.state.rawValue,
                "\(row.whole) of \(row.volumes)", Quantity.size(row.bytes))
        }
        return table.text
    }

    private var json: String {
        var json = JSONWriter(pretty: true)
        let now = WallClock.seconds
        json.array {
            for row in summaries {
                let generation = row.generation
                $0.object {
                    $0.field("generation", generation.number)
                    $0.field("started", generation.started)
                    if let finished = generation.finished { $0.field("finished", finished) }
                    $0.field("ageSeconds", now - min(now, generation.started))
                    $0.field("state", row.state.rawValue)
                    let ids = generation.scope?.ids ?? []
                    if ids.count == 1 { $0.field("volumeId", ids[0]) }
                    if ids.count > 1 {
                        $0.array("volumeIds") { list in for id in ids { list.value(id) } }
                    }
                    if let name = generation.scope?.collection { $0.field("collection", name) }
                    $0.field("wholeVolumes", row.whole)
                    $0.field("prunedVolumes", row.pruned)
                    $0.field("volumes", row.volumes)
                    $0.field("bytes", row.bytes)
                }
            }
        }
        return json.text
    }
}
