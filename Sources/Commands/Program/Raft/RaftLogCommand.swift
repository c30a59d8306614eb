import ClusterClient
import CommandSupport
import Flags
import Master
import Model
import Raft
import RaftLog
import ReplicaControl

extension RaftCommand {
    /// `weed raft log`.
    struct Log: Runnable {
        static let command = Command(
            "log", "Print the entries of a master's Raft log, read-only.",
            details: """
                  weed raft log -mdir=./master -from=100

                A snapshot replaces the older entries, which are then no longer shown.
                """, Log.init)

        let master: MasterOnDisk
        let first: Int
        let format: OutputFormat

        init(_ flags: FlagReader) {
            master = MasterOnDisk(flags)
            first = flags.value("from", default: 1, "The index of the first entry to print.")
            format = OutputFormat(flags)
        }

        func check() throws {
            guard first >= 0 else {
                throw UsageError("-from must be the index of an entry, such as 1")
            }
        }

        func run() throws {
            let status = try master.currentStatus()
            guard let log = status.log else {
                throw CommandFailure.state(
                    status.problem?.description ?? "\(master.raft) cannot be read")
            }
            if max(first, 1) < log.firstIndex {
                Terminal.error("weed: a snapshot has replaced the entries before \(log.firstIndex)")
            }
            let entries = log.image.entries.filter { $0.index >= first }.map {
                ($0, EntryDescription($0))
            }
            var table = TextTable("INDEX", "TERM", "COMMITTED", "TYPE", "CONTENT")
            for (entry, content) in entries {
                let isCommitted = entry.index <= log.hardState.commit
                let head = [
                    "\(entry.index)", "\(entry.term)", isCommitted ? "yes" : "unknown",
                    content.type,
                ]
                for (number, line) in (content.lines.isEmpty ? [""] : content.lines).enumerated() {
                    let cells = number == 0 ? head : ["", "", "", ""]
                    table.add(cells[0], cells[1], cells[2], cells[3], Terminal.line(line))
                }
            }
            format.print(table.text) { json in
                json.field("firstEntry", log.firstIndex)
                json.field("lastEntry", log.lastIndex)
                json.field("committed", log.hardState.commit)
                json.array("entries") { list in
                    for (entry, content) in entries {
                        list.object { Self.write(entry, content, log.hardState.commit, to: &$0) }
                    }
                }
            }
            if let (entry, _) = entries.first(where: { !$0.1.isUnderstood }) {
                throw CommandFailure.state(
                    "entry \(entry.index) cannot be decoded: use the master's own release")
            }
        }

        private static func write(
            _ entry: Entry, _ content: EntryDescription, _ commit: LogIndex,
            to json: inout JSONWriter
        ) {
            json.field("index", entry.index)
            json.field("term", entry.term)
            // The stored commit index lags, so a later entry may be committed too.
            json.field("isKnownCommitted", entry.index <= commit)
            json.field("type", content.type)
            json.field("bytes", entry.payload.count)
            json.array("content") { for line in content.lines { $0.value(line) } }
            guard let members = content.membership?.members else { return }
            json.array("members") { list in
                for member in members { list.object { MemberText.write(member, to: &$0) } }
            }
        }
    }
}
