import ClusterClient
import CommandSupport
import Flags
import Glibc
import HTTPServer
import Log
import Platform
import Raft
import Sockets

/// The lifecycle of a server process: startup, readiness report, reloads and graceful shutdown.
struct ServerProcess: Sendable {
    /// The resources shared by the process's components, the master and the volume server.
    struct Context: Sendable {
        let loops: Loops
        let logger: Logger
        let listening: ListenAddress
        let metrics: MetricsSources
        let accessLog: AccessLog?
        /// The cluster to join, if the components were restarted so that the master can switch
        /// clusters; otherwise `nil`.
        var departure: Departure?
        /// Restarts all components gracefully, so that the master can join another cluster.
        let restart: @Sendable (Departure) -> Void
        /// The directories for which the components were restarted so far.
        let arrivals: Set<String>
        /// Restarts all components gracefully, so that they use directories that have come late.
        let takeUp: @Sendable ([String]) -> Void
        /// Returns whether the process is going to exit, as opposed to restarting its components.
        let isExiting: @Sendable () -> Bool
        /// Stops the process gracefully, as a signal does.
        let stop: @Sendable () -> Void
        /// Stops the process gracefully after a fatal error; only the first failure is reported.
        let fail: @Sendable (CommandFailure) -> Void
    }

    /// The lifecycle hooks of a started server.
    struct Running: Sendable {
        /// Waits until the server is ready; shutdown may begin during the wait.
        var settle: @Sendable () async -> Void = {}
        /// Returns the lines of the startup report, given the startup duration.
        let report: @Sendable (Duration) -> [String]
        /// Loads volumes that were added to the data directories, and returns lines to log.
        var loadNewVolumes: @Sendable () async throws -> [String] = { [] }
        /// The shutdown steps, in order.
        let stops: [@Sendable () async -> Void]
    }

    /// The time that in-flight requests have to finish during shutdown.
    static let graceSeconds: Int64 = 25

    private let settings: ProcessSettings
    private let logger: Logger
    private let start: @Sendable (Context) async throws -> Running

    /// Creates a process whose components are launched by `start`; `flags` configure logging.
    init(
        _ settings: ProcessSettings, _ flags: ProcessFlags,
        start: @escaping @Sendable (Context) async throws -> Running
    ) {
        self.settings = settings
        self.start = start
        var logger = Logger(label: "weed", verbosity: flags.verbosity, isJSON: flags.isLogJSON)
        logger[metadataKey: "dir"] = ProcessSetup.ownDisk
        self.logger = logger
    }

    /// Runs until a signal; returns after a graceful stop.
    func runUntilStopped() throws(CommandFailure) {
        let signals = StopSignals()
        OpenFiles.raiseLimit()
        MappedFiles.watch()
        try Work.run { () async throws(CommandFailure) in
            do {
                try await run(signals)
            } catch let failure as CommandFailure {
                throw failure
            } catch {
                throw CommandFailure("\(error)")
            }
        }
    }

    private func run(_ signals: StopSignals) async throws {
        let listening = try await ListenAddress.wait(for: settings.bind, logger: logger)
        if settings.metrics.port > 0, settings.metrics.host != settings.bind {
            _ = try await ListenAddress.wait(for: settings.metrics.host, logger: logger)
        }
        listening.adopt(settings, logger: logger)
        let accessLog = try openAccessLog()
        defer { accessLog?.flush() }
        let loops = Loops(count: settings.threads)
        let ending = ShutdownRequest()
        var restart: ShutdownRequest.Restart?
        var arrivals: Set<String> = []
        repeat {
            let context = Context(
                loops: loops, logger: logger, listening: listening,
                metrics: MetricsSources(access: settings.access.control, accessLog: accessLog),
                accessLog: accessLog,
                departure: restart?.departure, restart: { ending.restart(for: $0) },
                arrivals: arrivals, takeUp: { ending.restart(arrivals: $0) },
                isExiting: { ending.isFinal },
                stop: { ending.stop(failure: nil) }, fail: { ending.stop(failure: $0) })
            try await serve(context, signals, until: ending)
            restart = try ending.takeRestart()
            arrivals.formUnion(restart?.arrivals ?? [])
        } while restart != nil
        // The event loops run until exit, because peer connections may still have timers on them.
        Terminal.error("weed: stopped; all acknowledged writes are on disk")
    }

    private func openAccessLog() throws(CommandFailure) -> AccessLog? {
        guard let path = settings.accessLog else { return nil }
        do {
            return try AccessLog(path: path, logger: logger)
        } catch {
            throw .state("-accessLog: \(error); create its directory, or choose another path")
        }
    }

    /// Starts all components, and stops them when a shutdown or restart is requested.
    private func serve(_ context: Context, _ signals: StopSignals, until ending: ShutdownRequest)
        async throws
    {
        let began = ContinuousClock.now
        let running: Running
        let metrics: HTTPServer?
        do {
            metrics = try await settings.metrics.start(
                context.metrics, behind: settings.proxies, on: context.loops, logger: logger)
            running = try await start(context)
        } catch {
            await context.loops.shutdown()
            throw error
        }
        signals.onFirst { received in
            Terminal.error(
                "weed: \(received == SIGINT ? "interrupted" : "shutting down"): waiting up to "
                    + "\(ServerProcess.graceSeconds) s for requests in progress; signal again to "
                    + "exit immediately")
            ending.stop(failure: nil)
        }
        let security = try SecurityReloader(settings.access, logger: logger)
        let watching = Task { await security.watch() }
        signals.onReload {
            context.accessLog?.reopen()
            Task { await reload(running, security) }
        }
        async let ended: Void = {
            await ending.wait()
            signals.onReload {}
            watching.cancel()
            if ending.isFinal { ServiceManager.stopping() }
            for stop in running.stops { await stop() }
            await metrics?.shutdown(grace: .zero)
        }()
        if ProcessSetup.ownDisk == nil { Version.warnIfUnoptimized() }
        await running.settle()
        for line in running.report(ContinuousClock.now - began) { Terminal.error(line) }
        ServiceManager.ready()
        await ended
    }

    /// Reloads the security settings and the white list, and looks for new volumes.
    private func reload(_ running: Running, _ security: SecurityReloader) async {
        await security.reload()
        do {
            for line in try await running.loadNewVolumes() {
                Terminal.error("weed: SIGHUP: \(line)")
            }
        } catch {
            Terminal.error("weed: SIGHUP: cannot scan for new volumes: \(error)", .error)
        }
    }
}

/// A command that starts a server.
protocol ServerRunnable {
    /// The flags common to all servers.
    var process: ProcessFlags { get }
    /// The flags of its S3 gateway, if it has one.
    var gatewayFlags: GatewayFlags? { get }
    /// Returns the directory of its master, if it has one.
    func masterDirectory() throws -> String?
}

extension ServerRunnable {
    var gatewayFlags: GatewayFlags? { nil }
    func masterDirectory() throws -> String? { nil }
}
