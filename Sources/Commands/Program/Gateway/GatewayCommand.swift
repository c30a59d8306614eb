import ClusterClient
import CommandSupport
import Flags

/// `weed s3`: an S3 gateway without state.
struct GatewayCommand: Runnable, ServerRunnable {
    static let command = Command(
        "s3", "Start an S3 gateway for a cluster.",
        details: """
              weed s3 -master=m1:9333,m2:9333,m3:9333 -config=s3.json

            The gateway stores nothing, so any number can run. The masters and volume servers must admit \
            its machine. `weed scaffold -config=s3` prints a key file with a fresh key.
            """, GatewayCommand.init)

    let process: ProcessFlags
    private let masters: MasterList
    private let gateway: GatewayFlags

    var gatewayFlags: GatewayFlags? { gateway }

    init(_ flags: FlagReader) {
        flags.table("s3")
        gateway = GatewayFlags(flags, prefix: "")
        masters = MasterList(flags, alias: nil)
        process = ProcessFlags(flags)
        flags.refused("filer", GatewaySettings.migration)
    }

    func check() throws {
        let common = try ProcessSettings(process)
        _ = try GatewaySettings(gateway)
        try HostSetting.check(masters.masters, "master")
        try common.checkMetricsPort(beside: [
            ("port", gateway.port), ("console.port", gateway.console.port),
        ])
    }

    func run() throws {
        let common = try ProcessSettings(process)
        let settings = try GatewaySettings(gateway)
        try ServerProcess(common, process) { [masters] context in
            let part = try await GatewayPart(settings, common, context, masters: masters)
            return ServerProcess.Running(
                report: {
                    StartReport(StartFacts(process: common), took: $0, listening: context.listening)
                        .lines + part.report
                }, stops: [{ await part.stop() }])
        }.runUntilStopped()
    }
}
