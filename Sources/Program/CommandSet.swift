internal import ClusterCommands
internal import Flags

/// The arrangement of the commands, with their aliases.
enum CommandSet {
    /// The top-level commands, grouped by audience.
    static let all: [Command] = [
        Command.topic("Server", servers),
        Command.topic("File", ClusterCommandSet.files),
        Command.topic(
            "Administration",
            ClusterCommandSet.cluster + [
                VolumeCommand.command.summarized(
                    as: "List, verify, move, repair or delete volumes."),
                ClusterCommandSet.collection, RaftCommand.command,
            ]),
        Command.topic(
            "Backup",
            [
                BackupCommand.command, RestoreCommand.command, ExportCommand.command,
                CompareCommand.command,
            ]),
        Command.topic(
            "Offline", [IndexCommand.command, FixCommand.command, CompactCommand.command]),
        Command.topic(
            "Setup",
            [
                ConfigCommand.command, ScaffoldCommand.command, CertsCommand.command,
                CompletionCommand.command, BenchmarkCommand.command, VersionCommand.command,
            ]),
    ].flatMap(\.self)

    static let servers = [ServerCommand.command, MasterCommand.command, VolumeCommand.command]
}
