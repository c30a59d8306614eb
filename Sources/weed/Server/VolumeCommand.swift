internal import ClusterClient
internal import Flags
internal import Model

/// `weed volume`: a volume server in a process of its own.
struct VolumeCommand: Runnable, ServerRunnable {
    static let command = Command(
        "volume",
        "Start a volume server, or manage volumes with a subcommand such as `weed volume list`.",
        details: """
            weed volume -dir=/disk1,/disk2 -max=100,0 -master=10.0.0.1:9333 -rack=r1

            On the first SIGTERM or SIGINT the server leaves the cluster, keeps serving for \
            -preStopSeconds, and stops. A second signal stops it immediately.
            """, commands: VolumeAdmin.commands, VolumeCommand.init)

    let process: ProcessFlags
    let store: StoreFlags
    let masters: MasterList
    let volume: VolumeFlags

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
        volume = VolumeFlags(flags, prefix: "")
    }

    /// Derives the default for `-master` from the `[master]` table of a shared options file.
    ///
    /// `values` holds the settings that `init` passes to `derive`, in that order.
    private static func masters(_ values: [String?]) -> String? {
        let (peers, port, host) = (values[0], values[1], values[3] ?? values[4])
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
        let process = try ProcessSettings(process, idleTimeout: store.idleTimeout)
        return (process, try VolumeSettings(volume, store, masters: masters))
    }

    func run() throws {
        let (settings, volume) = try settings()
        try ServerProcess(settings, process) { context in
            try await ComposedServer.start(volume, settings, context)
        }.runUntilStopped()
    }
}
