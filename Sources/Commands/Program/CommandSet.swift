import ClusterCommands
import Flags
import StorageCommands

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
                ClusterCommandSet.collection, RaftCommand.command, MirrorCommand.command,
                TierCommand.command, BucketCommands.group, KeyCommands.group,
            ]),
        Command.topic(
            "Backup",
            [
                BackupCommand.command, RestoreCommand.command,
                StorageCommandSet.export { try BucketSession($0) },
                CompareCommand.command,
            ]),
        Command.topic("Offline", StorageCommandSet.offline),
        Command.topic(
            "Setup",
            [
                ConfigCommand.command, ScaffoldCommand.command, CertsCommand.command,
                CompletionCommand.command, StorageCommandSet.benchmark, VersionCommand.command,
            ]),
    ].flatMap(\.self)

    static let servers = [
        ServerCommand.command, MasterCommand.command, VolumeCommand.command, GatewayCommand.command,
    ]
}
