package import Flags

/// The commands that work on a running cluster, for the executable to arrange.
package enum ClusterCommandSet {
    package static let files = [
        UploadCommand.command, DownloadCommand.command, CatCommand.command, StatCommand.command,
        DeleteCommand.command,
        UndeleteCommand.command,
    ]

    package static let synonyms = [
        "put": UploadCommand.command, "get": DownloadCommand.command, "info": StatCommand.command,
        "du": CollectionCommand.List.command, "df": ClusterCommand.Status.command,
    ]

    /// The commands for the cluster as a whole.
    package static let cluster = [
        ClusterCommand.Status.command.alias(from: "weed cluster"), VolumeAdmin.Jobs.command,
        DrainCommand.command, ClusterCommand.command,
    ]

    /// The subcommands of `weed volume`.
    package static let volumes = VolumeAdmin.commands

    package static let collection = CollectionCommand.command
}
