import CommandSupport
import Flags
import ReplicaControl

/// `weed version`.
struct VersionCommand: Runnable {
    static let command = Command("version", "Print the version.", VersionCommand.init)

    let format: OutputFormat

    init(_ flags: FlagReader) { format = OutputFormat(flags) }

    func run() {
        let lines = ["version \(Version.text) \(Version.platform)", Version.debugNotice]
        format.print(lines.compactMap(\.self).joined(separator: "\n")) {
            $0.field("version", Version.text)
            $0.field("platform", Version.platform)
            if let notice = Version.debugNotice { $0.field("unoptimized", notice) }
        }
    }
}
