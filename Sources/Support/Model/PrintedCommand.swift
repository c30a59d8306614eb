/// Writes the commands that messages suggest, so that they can be pasted as they are.
package enum PrintedCommand {
    /// Returns a `weed` command line in backquotes; `master` is `nil` if it uses no cluster.
    package static func weed(_ words: String, master: String?) -> String {
        "`weed \(words)\(master.map { " -master=\($0.shellWord)" } ?? "")`"
    }
}

extension [VolumeID] {
    /// The ids as the arguments of a command.
    package var arguments: String { map(String.init).joined(separator: " ") }
}
