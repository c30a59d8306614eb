import Flags

/// `weed server`: a master and a volume server in one process.
struct ServerCommand: Runnable, ServerRunnable {
    static let command = Command(
        "server", "Start a master and a volume server in one process.",
        details: """
            weed server -dir=./data -ip=127.0.0.1
            weed server -eachDisk -dir=/disk1,/disk2,/disk3 -master.dir=/var/lib/weed

            Volume servers on other machines can join with `weed volume -dir=./data -master=<this \
            machine>:9333`; give them and this server the same -whiteList. The first SIGTERM or \
            SIGINT stops the server gracefully, a second one immediately.
            """, ServerCommand.init)

    let process: ProcessFlags
    let store: StoreFlags
    let isEachDisk: Bool
    let master: MasterFlags
    let volume: VolumeFlags
    /// The value is `nil` without `-s3`.
    let gatewayFlags: GatewayFlags?

    init(_ flags: FlagReader) {
        flags.section("Common flags")
        process = ProcessFlags(flags)
        store = StoreFlags(flags)
        isEachDisk = flags.isOn(
            "eachDisk",
            """
            Run a volume server for each -dir, on consecutive ports, so that copies go to different \
            disks. Needs -master.dir. The default replication becomes \(DiskLayout.defaultReplication), \
            and the default number of shards follows the disks.
            """)
        flags.section("Master flags")
        master = MasterFlags(flags, prefix: "master.")
        flags.section("Volume server flags")
        if isEachDisk { flags.lists("volume.publicUrl") }
        volume = VolumeFlags(flags, prefix: "volume.", store)
        flags.section("S3 gateway flags")
        let hasGateway = flags.isOn("s3", "Also start an S3 gateway.")
        let gateway = GatewayFlags(flags, prefix: "s3.")
        gatewayFlags = hasGateway ? gateway : nil
        // The environment and the options file may also be those of a separate `weed s3`.
        if !hasGateway, !flags.isSet("s3"),
            let idle = flags.commandLineFlags.filter({ $0.hasPrefix("s3.") }).min()
        {
            flags.warn("-\(idle) has no effect without -s3")
        }
        flags.takeForeignParts()
    }

    func check() throws {
        // A disk server must not depend on the other disks, which these checks read.
        if ProcessSetup.ownDisk == nil { _ = try ServerConfiguration(self) }
    }

    func masterDirectory() throws -> String? { try ServerConfiguration(self).master.directory }

    func run() throws {
        if let path = ProcessSetup.ownDisk { return try DiskServer.run(path, self) }
        let configuration = try ServerConfiguration(self)
        if store.dir == nil, master.dir != nil || !TemporaryStore.hasMaster {
            try TemporaryStore.requireVolumes()
        }
        try ServerProcess(configuration.process, process) { context in
            var configuration = configuration
            try await configuration.awaitDisks(context)
            let data =
                configuration.disks == nil
                ? configuration.volume.allDirectories : configuration.readableDirectories
            ReadOnlyHint.warn(about: data + [configuration.master.directory])
            guard let disks = configuration.disks else {
                return try await ComposedServer.start(configuration, context)
            }
            return try await ComposedServer.start(configuration, disks, context)
        }.runUntilStopped()
    }
}
