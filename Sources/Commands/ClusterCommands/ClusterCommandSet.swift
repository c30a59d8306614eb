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

    /// Returns the subcommands of `weed volume`.
    package static func volumes(checkBuckets: @escaping BucketCheck) -> [Command] {
        VolumeAdmin.commands(checkBuckets)
    }

    package static let collection = CollectionCommand.command
}
