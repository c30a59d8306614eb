import Flags
import ClusterClient
import CommandSupport
import Model
import Platform
import Raft
import RaftLog
import Sockets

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
    /// Whether the master's directory is the default, which depends on the data directories.
    private let findsMasterDirectory: Bool
    /// Whether the server starts without its master, whose disk is away.
    private(set) var lacksMaster = false

    init(_ flags: ServerCommand) throws {
        process = try ProcessSettings(flags.process)
        // The master list is replaced once the local master's port is known.
        disks = flags.isEachDisk ? try DiskLayout(flags) : nil
        volume = try disks?.whole ?? VolumeSettings(flags.volume, flags.store, masters: .standard)
        let data = disks?.responsivePaths() ?? volume.directories.map(\.path)
        readableDirectories = data
        findsMasterDirectory = flags.master.dir == nil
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

    /// The masters of other machines, with which the volume server can work without its own.
    var otherMasters: [PeerAddress] {
        let own = PeerAddress(
            host: process.address.host, port: master.ports.http, grpcPort: master.ports.grpc)
        return master.listedMasters.filter { $0 != own }
    }

    /// Waits until the server has the directories that it cannot start without.
    mutating func awaitDisks(_ context: ServerProcess.Context) async throws(CommandFailure) {
        // The parent of the disk servers must not touch their disks.
        let served = disks == nil ? volume : nil
        var recalled: [DirectoryRecord] = []
        // The master would create a missing data directory that its state is in.
        if let served, !PosixDisk().exists(master.directory) {
            let own = HostPort(host: process.address.host, port: volume.ports.http)
            recalled = await DirectoryHistoryQuery(
                masters: master.peers.addresses, server: own, loops: context.loops
            ).records(for: served)
        }
        let directories = ServerDirectories(served, master: master.directory, recalled: recalled)
        let wait = DiskWait(process: process, context: context)
        try await wait.until(masterPort: master.ports.http) { () throws(CommandFailure) in
            let absences = directories.absences()
            if findsMasterDirectory { try findMaster(avoiding: absences) }
            if let obstacle = directories.obstacle(among: absences) { return obstacle }
            let absence = absences[master.directory]
            lacksMaster = absence != nil
            guard let absence, served == nil || otherMasters.isEmpty else { return nil }
            return "\(master.directory), the directory of the master's state: \(absence)"
        }
    }

    /// Chooses the master's directory; while no present one has its state, an absent one may.
    private mutating func findMaster(avoiding absences: [String: String]) throws(CommandFailure) {
        let present = readableDirectories.filter { absences[$0] == nil }
        if let absent = readableDirectories.first(where: { absences[$0] != nil }),
            !present.contains(where: StateDirectory.hasCluster)
        {
            master.directory = absent
        } else {
            master.directory = try Self.masterDirectory(among: present)
        }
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
