import Flags
import ClusterClient
import CommandSupport
import Model
import RaftLog

/// The validated settings of `weed server`.
struct ServerConfiguration: Sendable {
    var process: ProcessSettings
    var master: MasterSettings
    var volume: VolumeSettings
    var gateway: GatewaySettings?
    /// Set with `-eachDisk`.
    var disks: DiskLayout?
    /// The data directories, without those whose disks hang.
    let readableDirectories: [String]

    init(_ flags: ServerCommand) throws {
        process = try ProcessSettings(flags.process)
        // The master list is replaced once the local master's port is known.
        disks = flags.isEachDisk ? try DiskLayout(flags) : nil
        volume = try disks?.whole ?? VolumeSettings(flags.volume, flags.store, masters: .standard)
        let data = disks?.responsivePaths() ?? volume.directories.map(\.path)
        readableDirectories = data
        master =
            try disks?.masterSettings(flags.master, process, data: data)
            ?? MasterSettings(
                flags.master, process,
                directory: flags.master.dir ?? ServerConfiguration.masterDirectory(among: data),
                data: data)
        guard flags.gatewayFlags == nil || !flags.master.isHTTPDisabled else {
            throw UsageError("-s3 needs the master's HTTP routes: leave out -disableHttp")
        }
        master.hasGateway = flags.gatewayFlags != nil
        gateway = try flags.gatewayFlags.map { [master] in
            try GatewaySettings($0, directories: data + [master.directory])
        }
        try Checked.distinct(
            [("master.port", master.ports.http), ("master.port.grpc", master.ports.grpc)]
                + (disks?.ports ?? volume.ports.named(prefix: "volume.")) + [
                    ("metricsPort", process.metrics.port),
                    ("s3.port", flags.gatewayFlags?.port ?? 0),
                    ("s3.console.port", flags.gatewayFlags?.console.port ?? 0),
                ])
    }

    /// Returns the data directory that holds the master's state, or the first directory if none
    /// does.
    private static func masterDirectory(among directories: [String]) throws(CommandFailure)
        -> String
    {
        // A start without the right disk may have left a log that belongs to no cluster.
        let found = directories.filter(StateDirectory.hasCluster)
        guard found.count <= 1 else {
            throw .state(
                "\(found.listed(separator: " and ")) each hold the state of a master: name the one that "
                    + "this cluster uses with -master.dir; `weed raft status -mdir=<directory>` shows each"
            )
        }
        return found.first ?? directories.first(where: RaftLog.hasState) ?? directories[0]
    }
}
