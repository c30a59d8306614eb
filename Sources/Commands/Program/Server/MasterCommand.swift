import ClusterClient
import CommandSupport
import Flags
import Platform

/// `weed master`: a master in a process of its own.
struct MasterCommand: Runnable, ServerRunnable {
    static let command = Command(
        "master", "Start a master, which assigns file ids and tracks volume locations.",
        details: """
            weed master -ip=10.0.0.1 -mdir=./master
            weed master -ip=10.0.0.2 -mdir=./master -peers=10.0.0.1:9333

            The second master joins the first; membership is stored in -mdir. Volume servers join \
            with `weed volume -dir=./data -master=10.0.0.1:9333`. The first SIGTERM or SIGINT \
            stops the master gracefully, a second one immediately.
            """, MasterCommand.init)

    let process: ProcessFlags
    let master: MasterFlags

    init(_ flags: FlagReader) {
        flags.table("master", ["mdir": "dir"])
        // Default to the first data directory, as `weed server` does, unless an earlier run left
        // its state in the temporary directory.
        flags.derive("mdir", from: ["dir"]) { values in
            TemporaryStore.hasMaster ? nil : values[0].flatMap { CommaList.items($0).first }
        }
        process = ProcessFlags(flags)
        master = MasterFlags(flags, prefix: "")
    }

    func check() throws { _ = try settings() }

    func masterDirectory() throws -> String? { try settings().1.directory }

    /// Validates the flags, and returns the settings that they specify.
    func settings() throws -> (ProcessSettings, MasterSettings) {
        let process = try ProcessSettings(process)
        let directory = master.dir ?? PosixDisk.temporaryDirectory
        let settings = try MasterSettings(master, process, directory: directory)
        try process.checkMetricsPort(beside: [
            ("port", settings.ports.http), ("port.grpc", settings.ports.grpc),
        ])
        return (process, settings)
    }

    func run() throws {
        let (settings, master) = try settings()
        if self.master.dir == nil { try TemporaryStore.requireMaster() }
        try ServerProcess(settings, process) { context in
            return try await ComposedServer.start(master, settings, context)
        }.runUntilStopped()
    }
}
