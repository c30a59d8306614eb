import ClusterClient
import ClusterCommands
import Flags
import Model
import Needles
import Platform

/// `weed volume`: a volume server in a process of its own.
struct VolumeCommand: Runnable, ServerRunnable {
    static let command = Command(
        "volume",
        "Start a volume server. Its subcommands manage volumes.",
        details: """
            weed volume -dir=/disk1,/disk2 -max=100,0 -master=10.0.0.1:9333 -rack=r1
            weed volume list

            On the first SIGTERM or SIGINT the server leaves the cluster, keeps serving for \
            -preStopSeconds, and stops. A second signal stops it immediately.
            """, commands: subcommands, VolumeCommand.init)

    private static let subcommands = ClusterCommandSet.volumes {
        BucketAftercare.reportLosses(of: $1, at: $0)
    }

    let process: ProcessFlags
    let store: StoreFlags
    let masters: MasterList
    let volume: VolumeFlags
    private let invocation: Invocation

    init(_ flags: FlagReader) {
        flags.table("volume")
        flags.derive(
            "master", from: ["master.peers", "master.port", "master.dir", "master.ip", "ip"],
            VolumeCommand.masters)
        process = ProcessFlags(flags)
        store = StoreFlags(flags)
        masters = flags.value(
            "master", or: "mserver", default: .standard,
            "Comma-separated host:port of the masters.")
        volume = VolumeFlags(flags, prefix: "", store)
        invocation = Invocation(flags)
    }

    /// Whether the command line may be that of an admin command whose subcommand was left out.
    ///
    /// Such a user needs to hear of the subcommands, and not only that `-dir` is missing.
    func mayLackSubcommand(isInteractive: Bool) -> Bool {
        invocation.isBare && (isInteractive || invocation.inheritsMasters)
    }

    /// Derives the default for `-master` from the `[master]` table of a shared options file.
    ///
    /// `values` holds the settings that `init` passes to `derive`, in that order.
    private static func masters(_ values: [String?]) -> String? {
        let peers = values[0]
        let port = values[1]
        let host = values[3] ?? values[4]
        if let peers, MasterList(argument: peers) != nil { return peers }
        guard values.prefix(4).contains(where: { $0 != nil }), let port = Int(port ?? "9333") else {
            return nil
        }
        let own = host.map(AdvertisedAddress.bare).flatMap { HostPort.isUnspecified($0) ? nil : $0 }
        return MasterList(argument: HostPort(host: own ?? "localhost", port: port).description)?
            .argument
    }

    func check() throws { _ = try settings() }

    /// Validates the flags.
    func settings() throws -> (ProcessSettings, VolumeSettings) {
        let process = try ProcessSettings(process)
        let settings = try VolumeSettings(volume, store, masters: masters)
        try process.checkMetricsPort(beside: settings.ports.named(prefix: ""))
        return (process, settings)
    }

    func run() throws {
        // A server that already keeps its volumes in the temporary directory must still start.
        if mayLackSubcommand(isInteractive: Invocation.isInteractive),
            (try? VolumeContents.volumes(in: PosixDisk.temporaryDirectory))?.isEmpty ?? true
        {
            throw UsageError(
                "pass -dir=<directory> to start a volume server, or name a subcommand: "
                    + Self.subcommands.map(\.name).joined(separator: ", "))
        }
        let (settings, volume) = try settings()
        if store.dir == nil { try TemporaryStore.requireVolumes() }
        try ServerProcess(settings, process) { context in
            ReadOnlyHint.warn(about: volume.allDirectories)
            return try await ComposedServer.start(volume, settings, context)
        }.runUntilStopped()
    }
}
