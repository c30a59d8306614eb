internal import Flags

/// The arrangement of the commands, with their aliases.
enum CommandSet {
    /// The top-level commands, grouped by audience.
    static let all: [Command] = [
        Command.topic("Server", servers),
        Command.topic(
            "File",
            [
                UploadCommand.command, DownloadCommand.command, DeleteCommand.command,
                UndeleteCommand.command,
            ]),
        Command.topic(
            "Administration",
            [
                ClusterCommand.Status.command.alias(from: "weed cluster"), VolumeAdmin.Jobs.command,
                DrainCommand.command, ClusterCommand.command,
                VolumeCommand.command.summarized(
                    as: "List, verify, move, repair or delete volumes."),
                CollectionCommand.command, RaftCommand.command,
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

    /// The subcommands of `weed cluster`.
    static let cluster = [
        ClusterCommand.Status.command, VolumeAdmin.Jobs.command.alias(from: "weed"),
        DrainCommand.command.alias(from: "weed"), VolumeAdmin.Balance.command,
        VolumeAdmin.Forget.serverCommand,
    ]
}
