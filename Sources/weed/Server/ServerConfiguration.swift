internal import ClusterClient
internal import Model
internal import Platform
internal import RaftLog

/// What `weed server` was asked to do, checked.
struct ServerConfiguration: Sendable {
    /// What both servers were told.
    var process: ProcessSettings
    /// What the master was told.
    var master: MasterSettings
    /// What the volume server was told.
    var volume: VolumeSettings

    /// Checks the flags; the errors say which one and what it takes.
    init(_ flags: ServerCommand) throws {
        process = try ProcessSettings(flags.process, idleTimeout: flags.store.idleTimeout)
        // the master's own address is put in its place when its port is known
        volume = try VolumeSettings(flags.volume, flags.store, masters: .standard)
        master = try MasterSettings(
            flags.master, process,
            directory: flags.master.dir
                ?? ServerConfiguration.masterDirectory(
                    among: volume.directories.map(\.path),
                    isAlone: ["", "none"].contains(flags.master.peers)))
        try Checked.distinct([
            ("master.port", master.ports.http), ("master.port.grpc", master.ports.grpc),
            ("volume.port", volume.ports.http), ("volume.port.grpc", volume.ports.grpc),
            ("metricsPort", process.metrics.port),
            (
                "volume.port.public",
                volume.ports.readOnly == volume.ports.http ? 0 : volume.ports.readOnly
            ),
        ])
    }

    /// The data directory that has the master's state, whatever the order of `-dir`; at the first start, the first one.
    private static func masterDirectory(among directories: [String], isAlone: Bool)
        throws(CommandFailure)
        -> String
    {
        let found = directories.filter(RaftLog.hasState)
        guard found.count <= 1 else {
            throw .state(
                "\(found.listed(separator: " and ")) each hold the state of a master: name the one that "
                    + "this cluster uses with -master.dir; `weed raft status -mdir=<directory>` shows each"
            )
        }
        if let directory = found.first { return directory }
        // A new master would take over the other directories, which could then not go back to their cluster.
        let known = directories.filter { PosixDisk().exists("\($0)/\(ClusterFile.name)") }
        guard isAlone, let other = known.first, other != directories[0] else {
            return directories[0]
        }
        throw .state(
            "\(other) belongs to a cluster, but no -dir has the state of its master: mount the disk of "
                + "\(directories[0]), or, if that is lost, start a new master with "
                + "-master.dir=\(directories[0].shellWord)")
    }
}
