internal import Flags

/// `weed volume`: a volume server in a process of its own.
struct VolumeCommand: Runnable, ServesBlobs {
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
        process = ProcessFlags(flags)
        store = StoreFlags(flags)
        masters = flags.value(
            "master", or: "mserver", default: .standard,
            "Comma-separated host:port of the masters.")
        volume = VolumeFlags(flags, prefix: "")
    }

    func check() throws { _ = try settings() }

    /// The flags, checked.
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
