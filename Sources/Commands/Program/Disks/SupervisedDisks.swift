import ClusterClient
import CommandSupport
import Glibc
import Metrics
import Model
import Sockets

/// The disk servers of `weed server -eachDisk`, as their parent sees them.
struct SupervisedDisks: Sendable {
    /// How long the start waits for a disk server; one that takes longer joins later.
    private static let startTime = Duration.seconds(30)
    /// How long a disk server may take to leave the cluster, or to send its metrics.
    private static let replyTime = Duration.seconds(4)
    /// How long a disk server may take to close its volumes, after its requests have ended.
    private static let closeTime = Duration.seconds(20)

    private let supervisors: [DiskSupervisor]
    private let layout: DiskLayout
    private let context: ServerProcess.Context

    /// Starts all disk servers, and throws only if one cannot run even without its disk.
    init(_ layout: DiskLayout, masters: MasterList, _ context: ServerProcess.Context)
        async throws(CommandFailure)
    {
        self.layout = layout
        self.context = context
        let addresses = masters.masters.map(\.long).joined(separator: ",")
        supervisors = layout.paths.enumerated().map {
            DiskSupervisor($1, .init(position: $0, masters: addresses), logger: context.logger)
        }
        await wait(atMost: Self.startTime) { $0.hasServed || $0.failure != nil }
        if let failure = firstFailure {
            await stop()
            throw CommandFailure(failure)
        }
        context.metrics.includeChildren { [self] in await addMetrics(to: $0) }
    }

    private var firstFailure: String? {
        supervisors.lazy.compactMap { disk in
            disk.state.failure.map { "the volume server of \(disk.path): \($0)" }
        }.first
    }

    @discardableResult
    private func wait(atMost limit: Duration, until isDone: (DiskSupervisor.State) -> Bool) async
        -> Bool
    {
        await poll(atMost: limit) { supervisors.allSatisfy { isDone($0.state) } }
    }

    private func poll(atMost limit: Duration, until isDone: () -> Bool) async -> Bool {
        let deadline = ContinuousClock.now + limit
        while !isDone() {
            guard .now < deadline, (try? await Task.sleep(for: .milliseconds(5))) != nil else {
                return false
            }
        }
        return true
    }

    /// Waits up to `limit` for a master to accept all disk servers, and returns whether one has.
    func joined(within limit: Duration) async -> Bool {
        await wait(atMost: limit) { $0.child?.hasJoined == true || $0.isStopping }
    }

    /// One line for each disk in the startup report.
    func report(host: String) -> [String] {
        supervisors.map { disk in
            guard let child = disk.state.child, let port = child.port else {
                return "\(disk.path): still starting"
            }
            let state =
                child.obstacle.map { "NOT IN SERVICE: \($0)" }
                ?? Quantity.count(child.volumes, "volume")
            return
                "\(disk.path) at \(TLSEndpoint.volumeHTTP.scheme)://\(HostPort(host: host, port: port)): \(state)"
        }
    }

    /// Has every disk server reload its settings, and look for new volumes.
    func reload() { for disk in supervisors { disk.signal(SIGHUP) } }

    /// Has all disk servers leave the cluster, but keep serving.
    func leave() async {
        for disk in supervisors {
            disk.beginStop()
            disk.send(.leave)
        }
        await wait(atMost: Self.replyTime) { $0.child?.hasLeft != false }
    }

    /// Stops all disk servers at once, and fails the process unless each has closed its volumes.
    func stop() async {
        for disk in supervisors {
            disk.beginStop()
            disk.send(.stop)
        }
        let seconds = ServerProcess.graceSeconds + Int64(layout.whole.preStopSeconds)
        await wait(atMost: .seconds(seconds) + Self.closeTime) { $0.child == nil }
        for disk in supervisors where disk.state.child != nil {
            disk.signal(SIGKILL)
            context.fail(
                CommandFailure(
                    "the volume server of \(disk.path) has not stopped; the next start recovers its "
                        + "volumes as after a crash"))
        }
        if let failure = firstFailure { context.fail(CommandFailure(failure)) }
    }

    /// Returns the parent's metrics together with those of the disk servers, which get the label `dir`.
    private func addMetrics(to own: String) async -> String {
        let before = supervisors.map { $0.state.child?.metrics.count }
        func answer(_ position: Int) -> DiskSupervisor.Child? {
            let child = supervisors[position].state.child
            return (child?.metrics.count ?? 0) > (before[position] ?? 0) ? child : nil
        }
        for disk in supervisors { disk.send(.sendMetrics) }
        _ = await poll(atMost: Self.replyTime) {
            supervisors.indices.allSatisfy {
                answer($0) != nil || supervisors[$0].state.child?.port == nil
            }
        }
        let answers = supervisors.indices.map(answer)
        var states = MetricsText()
        states.gauge("weed_disk_up", "1 if the disk of -eachDisk is in service.") { values in
            for (path, child) in zip(layout.paths, answers) {
                values.add(["dir": path], child != nil && child?.obstacle == nil ? 1 : 0)
            }
        }
        var merged = MergedMetrics()
        merged.add(own + states.text)
        for case (let path, let child?) in zip(layout.paths, answers) {
            merged.add(child.metrics.text, label: ("dir", path))
        }
        return merged.text
    }
}
