import Model

/// Writes the commands that a backup or a restore suggests, so that they can be pasted as they are.
struct SuggestedCommands: Sendable {
    let directory: String
    /// The cluster's leader; `nil` in a command that uses no cluster.
    let master: String?

    /// Returns a `weed` command line in backquotes.
    func weed(_ words: String) -> String { PrintedCommand.weed(words, master: master) }

    /// Returns the command that restores `selection`, which are volume ids or file ids.
    func restore(_ selection: String, from generation: Int, _ flags: [String] = []) -> String {
        let source = ["restore", "-dir=\(directory.shellWord)", "-generation=\(generation)"]
        return weed((source + flags + [selection]).joined(separator: " "))
    }

    /// Returns the command that copies one volume again.
    func fullBackup(of id: VolumeID) -> String {
        weed("backup -dir=\(directory.shellWord) -full \(id)")
    }

    /// Returns the command that gives up a lost volume for its backup, and what that costs.
    func replaceLost(
        _ id: VolumeID, from generation: Int, files: UInt64, _ flags: [String] = []
    ) -> String {
        restore("\(id)", from: generation, flags + ["-replaceLost"])
            + " brings back its \(Quantity.count(files, "file")) of generation \(generation), which "
            + "gives up later uploads and revives any of them that were deleted since"
    }
}
