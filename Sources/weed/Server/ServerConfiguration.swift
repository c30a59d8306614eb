internal import ClusterClient
internal import Model
internal import Platform
internal import RaftLog

/// The validated settings of `weed server`.
struct ServerConfiguration: Sendable {
    var process: ProcessSettings
    var master: MasterSettings
    var volume: VolumeSettings

    init(_ flags: ServerCommand) throws {
        process = try ProcessSettings(flags.process, idleTimeout: flags.store.idleTimeout)
        // The master list is replaced once the local master's port is known.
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

    /// Returns the data directory that holds the master's state, or the first directory if none
    /// does.
    ///
    /// `isAlone` means that the master has no peers, and so would create a new cluster. In that
    /// case, this method throws if the disk with the master's state appears to be unmounted.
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
        // No master state was found, but its disk may just be unmounted. A new master would claim
        // the other data directories for a new cluster, and they could not rejoin the old cluster.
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
