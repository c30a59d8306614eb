package import Backup
package import ClusterClient
package import Flags

/// The commands of this module, which `Program` puts into its command table.
///
/// They are in a module of their own because their code runs for every file or request, so release
/// builds must optimize it.
package enum StorageCommandSet {
    /// The commands for the directories of a volume server.
    package static let offline = [IndexCommand.command, FixCommand.command, CompactCommand.command]

    /// Connects to the buckets of a cluster, which takes a gateway's settings.
    package typealias BucketOpener = @Sendable (MasterList) throws -> any BucketAccess

    package static func export(buckets: @escaping BucketOpener) -> Command {
        ExportCommand.command(buckets: buckets)
    }

    package static let benchmark = BenchmarkCommand.command
}
