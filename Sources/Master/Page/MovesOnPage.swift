import Model
import Pages
import Platform
import Synchronization

extension DrainReport {
    /// What the page says of it.
    func trouble(_ master: String) -> Trouble {
        let place = drain.directory.isEmpty ? drain.node : "\(drain.directory) of \(drain.node)"
        let left = rest.volumes.count
        let all = max(drain.volumes, left)
        let time =
            secondsLeft.map { ", about \(Quantity.time(Int64(clamping: $0))) remaining" } ?? ""
        let progress =
            "\(all - left) of \(Quantity.count(all, "volume")) moved, \(Quantity.size(rest.bytes)) left\(time)"
        let stuck = drain.stuck.sorted { $0.key < $1.key }.map { "volume \($0): \($1)" }
        let problems = (drain.error.isEmpty ? [] : [drain.error]) + rest.problems + stuck
        let seconds = max(0, Int64(WallClock.seconds) - Int64(drain.since))
        let name = drain.directory.isEmpty ? drain.node : "\(drain.node):\(drain.directory)"
        let stop = "`weed drain -stop \(name.shellWord) -master=\(master)`"
        switch state {
        case .done:
            let next =
                drain.directory.isEmpty
                ? "Stop the server and remove it"
                : "Remove the directory from `-dir` and restart its server"
            return Trouble(
                .note, "\(place) is empty: safe to remove", seconds: seconds,
                remedy: "\(next). To cancel the drain: \(stop)")
        case .stuck, .away:
            return Trouble(
                .attention, "Drain of \(place) is blocked", seconds: seconds,
                reasons: [progress] + problems.limited,
                remedy:
                    "The drain resumes automatically once the cause is fixed. To cancel it: \(stop)"
            )
        case .running, .stopped:
            return Trouble(
                .note, "Draining \(place)", seconds: seconds,
                reasons: [progress] + problems.limited,
                remedy: "Wait for \"safe to remove\". To cancel the drain: \(stop)")
        }
    }
}

extension String {
    /// As one word that a shell takes for text.
    fileprivate var shellWord: String {
        if allSatisfy({ $0.isLetter || $0.isNumber || "/.:_-".contains($0) }) { return self }
        return "'" + map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
    }
}

extension Table<VolumeMove> {
    static func moves(_ address: PageAddress) -> Table {
        Table(
            "moves", prefix: "v-", at: address, empty: "<p>No recent moves.</p>",
            columns: [
                Column("Volume") { "\($0.volume)" },
                Column("From") { "\($0.sourceURL)" },
                Column("To") { "\($0.targetURL)" },
                Column("Reason") { "\($0.reason.rawValue)" },
                Column("State") { move in
                    let copied = Double(move.control.copied.load(ordering: .relaxed))
                    let bytes = Double(max(move.bytes, 1))
                    return """
                        \(move.state.rawValue)\(move.state == .copying ? .bar(copied / bytes) : "")\
                        \(move.error.isEmpty ? "" : "<small>\(move.error)</small>" as HTML)
                        """
                },
            ])
    }
}
