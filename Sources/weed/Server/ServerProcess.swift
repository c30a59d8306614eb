internal import ClusterClient
internal import Flags
internal import Glibc
internal import HTTPServer
internal import Log
internal import Platform
internal import Raft
internal import Sockets

/// The process of a server: starts everything, says so, waits for a signal, stops everything.
struct ServerProcess: Sendable {
    /// What the parts of a server are started with.
    struct Context: Sendable {
        /// Event loops.
        let loops: Loops
        /// Where to log.
        let logger: Logger
        /// The addresses that are listened on.
        let listening: ListenAddress
        /// Takes what has metrics.
        let metrics: MetricsSources
        /// The cluster that the master is to join, if it asked for this start.
        let departure: Departure?
        /// Stops all parts gracefully and starts them again, for the master to join another cluster.
        let restart: @Sendable (Departure) -> Void
        /// Stops the process gracefully, because it must not go on; of several reasons the first counts.
        let fail: @Sendable (CommandFailure) -> Void
    }

    /// A server that runs.
    struct Running: Sendable {
        /// What to wait for before it is called ready; a stop is possible meanwhile.
        var settle: @Sendable () async -> Void = {}
        /// What to say of a start that took so long, one line each.
        let report: @Sendable (Duration) -> [String]
        /// Looks for volumes that were put into the directories, and says what it found.
        var loadNewVolumes: @Sendable () async throws -> [String] = { [] }
        /// What stops it, in this order.
        let stops: [@Sendable () async -> Void]
    }

    /// Seconds that requests under way may take to finish once a stop was asked for.
    static let graceSeconds: Int64 = 25

    private let settings: ProcessSettings
    private let logger: Logger
    private let start: @Sendable (Context) async throws -> Running

    /// A process that runs what `start` starts, and logs what and how `flags` say.
    init(
        _ settings: ProcessSettings, _ flags: ProcessFlags,
        start: @escaping @Sendable (Context) async throws -> Running
    ) {
        self.settings = settings
        self.start = start
        logger = Logger(label: "weed", verbosity: flags.verbosity, isJSON: flags.isLogJSON)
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
        let loops = Loops(count: settings.threads)
        let ending = ShutdownRequest()
        var departure: Departure?
        repeat {
            let context = Context(
                loops: loops, logger: logger, listening: listening,
                metrics: MetricsSources(access: settings.access.control),
                departure: departure, restart: { ending.restart(for: $0) },
                fail: { ending.stop(failure: $0) })
            try await serve(context, signals, until: ending)
            departure = try ending.takeRestart()
        } while departure != nil
        // the event loops end with the process: connections of peers may still have timers on them
        Terminal.error("weed: stopped; all acknowledged writes are on disk")
    }

    /// Starts all parts, and stops them when that is asked for.
    private func serve(_ context: Context, _ signals: StopSignals, until ending: ShutdownRequest)
        async throws
    {
        let began = ContinuousClock.now
        let running: Running
        let metrics: HTTPServer?
        do {
            metrics = try await settings.metrics.start(
                context.metrics, on: context.loops, logger: logger)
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
        signals.onReload { Task { await reload(running, security) } }
        async let ended: Void = {
            await ending.wait()
            signals.onReload {}
            watching.cancel()
            if ending.isFinal { ServiceManager.stopping() }
            for stop in running.stops { await stop() }
            await metrics?.shutdown(grace: .zero)
        }()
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
            Terminal.error("weed: SIGHUP: cannot scan for new volumes: \(error)")
        }
    }
}

/// A command that starts a server.
protocol ServerRunnable {
    /// What every server is told.
    var process: ProcessFlags { get }
}

/// Descriptors that the process may have open.
enum OpenFiles {
    /// Takes as many as the system allows: a connection takes one, and a volume two.
    static func raiseLimit() {
        guard var limit else { return }
        limit.rlim_cur = limit.rlim_max
        _ = unsafe setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    }

    /// What to say when volumes leave few descriptors to connections; `nil` while there are plenty.
    ///
    /// `limit` is what the process may have open, if not what the system says.
    static func shortage(volumes: Int, limit: Int? = nil) -> String? {
        let limit = limit ?? self.limit.map { Int(clamping: $0.rlim_cur) } ?? .max
        let left = max(0, limit - 2 * volumes)
        guard left < min(plenty, limit / 2) else { return nil }
        return
            "\(volumes) volumes use \(2 * volumes) of \(limit) file descriptors, leaving \(left) "
            + "for connections: raise the hard limit (ulimit -Hn, or LimitNOFILE= in systemd)"
    }

    /// Connections that are enough for a server.
    private static let plenty = 4096

    private static var limit: rlimit? {
        var limit = rlimit()
        let result = unsafe getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
        return result == 0 ? limit : nil
    }
}
