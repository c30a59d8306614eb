import Flags

/// `weed server`: a master and a volume server in one process.
struct ServerCommand: Runnable, ServerRunnable {
    static let command = Command(
        "server", "Start a master and a volume server in one process.",
        details: """
            weed server -dir=./data -ip=127.0.0.1

            Volume servers on other machines can join with `weed volume -dir=./data -master=<this \
            machine>:9333`; give them and this server the same -whiteList. The first SIGTERM or \
            SIGINT stops the server gracefully, a second one immediately.
            """, ServerCommand.init)

    let process: ProcessFlags
    let store: StoreFlags
    let master: MasterFlags
    let volume: VolumeFlags
    /// The value is `nil` without `-s3`.
    let gatewayFlags: GatewayFlags?

    init(_ flags: FlagReader) {
        flags.section("Common flags")
        process = ProcessFlags(flags)
        store = StoreFlags(flags)
        flags.section("Master flags")
        master = MasterFlags(flags, prefix: "master.")
        flags.section("Volume server flags")
        volume = VolumeFlags(flags, prefix: "volume.")
        flags.section("S3 gateway flags")
        let hasGateway = flags.isOn("s3", "Also start an S3 gateway.")
        let gateway = GatewayFlags(flags, prefix: "s3.")
        gatewayFlags = hasGateway ? gateway : nil
        flags.takeForeignParts()
    }

    func check() throws { _ = try ServerConfiguration(self) }

    func run() throws {
        let configuration = try ServerConfiguration(self)
        try ServerProcess(configuration.process, process) { context in
            ReadOnlyHint.warn(
                about: configuration.volume.allDirectories + [configuration.master.directory])
            try await DirectoryHistoryQuery.checkMasterDirectory(
                configuration, loops: context.loops)
            return try await ComposedServer.start(configuration, context)
        }.runUntilStopped()
    }
}
