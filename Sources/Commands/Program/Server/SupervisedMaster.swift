import ClusterClient
import CommandSupport
import Log
import Master
import Platform
import RaftLog
import Locks

/// The master of `weed server`, which is restarted in place when it fails.
///
/// `weed master` exits after a failed write and leaves the restart to its service manager. Here an
/// exit would also end the reads from healthy disks. The failed master keeps serving lookups and
/// its status until its disk has room again.
final class SupervisedMaster: Sendable {
    /// The pause before a restart, which doubles while restarts fail, and between checks for room.
    private static let firstPause = Duration.seconds(1)
    private static let longestPause = Duration.seconds(16)
    /// How long a master must run for its next failure to count as a new one.
    private static let stableTime = Duration.seconds(60)

    private let part: Mutex<MasterPart?>
    private let supervision = Mutex<Task<Void, Never>?>(nil)

    /// The master as it was first started.
    let first: MasterPart

    /// Starts the master; a failure of this first start is thrown.
    init(_ settings: MasterSettings, _ process: ProcessSettings, _ context: ServerProcess.Context)
        async throws(CommandFailure)
    {
        let (failures, failed) = AsyncStream.makeStream(
            of: Void.self, bufferingPolicy: .bufferingNewest(1))
        @Sendable func start(_ settings: MasterSettings, _ context: ServerProcess.Context)
            async throws(CommandFailure) -> MasterPart
        {
            try await MasterPart.start(
                settings, process, context, flag: "master.port", hasVolumeServer: true
            ) { _ in failed.yield() }
        }
        first = try await start(settings, context)
        part = Mutex(first)
        var settings = settings
        var context = context
        // The volume server and the clients know the ports that were picked at the first start.
        settings.ports = (first.ports.http, first.ports.grpc)
        context.departure = nil
        let record = DirectorySite(settings.directory, .master).record
        let task = Task { [settings, context] in
            await self.restart(after: failures, in: settings.directory, logger: context.logger) {
                () async throws(CommandFailure) in
                // The master may have failed because its disk is gone.
                if let absence = DirectorySite(settings.directory, .master).absence(after: record) {
                    throw CommandFailure("\(settings.directory): \(absence)")
                }
                return try await start(settings, context)
            }
        }
        supervision.withLock { $0 = task }
    }

    /// Ends the work of a master without peers, so that it takes the stop of its disks for no failure.
    func resignIfAlone() async {
        guard let service = part.withLock({ $0?.service }), !service.hasPeers else { return }
        await service.handOver()
    }

    /// Shuts the master down gracefully, and ends its supervision.
    func stop() async {
        let task = supervision.withLock { $0.take() }
        task?.cancel()
        await task?.value
        await part.withLock { $0.take() }?.stop()
    }

    private func restart(
        after failures: AsyncStream<Void>, in directory: String, logger: Logger,
        _ start: () async throws(CommandFailure) -> MasterPart
    ) async {
        let logger = logger.countingRepeats()
        let checker = WorkerPool(name: "master-room", upTo: 1)
        var pause = SupervisedMaster.firstPause
        var startedAt = ContinuousClock.now
        for await _ in failures {
            if .now - startedAt > SupervisedMaster.stableTime {
                pause = SupervisedMaster.firstPause
            }
            logger.warning("the master has stopped and will restart; the volume server goes on")
            repeat {
                var isFull: Bool
                repeat {
                    isFull = (try? await checker.run { StateDirectory.isFull(directory) }) == true
                    // A full disk explains the failure, so there is no reason to back off.
                    if isFull { pause = SupervisedMaster.firstPause }
                    guard (try? await Task.sleep(for: pause)) != nil else { return }
                } while isFull
                pause = min(pause * 2, SupervisedMaster.longestPause)
                // A task of its own lets the master finish its shutdown if this one is cancelled.
                await Task { await self.part.withLock { $0.take() }?.stop() }.value
                guard !Task.isCancelled else { return }
                do throws(CommandFailure) {
                    let started = try await start()
                    part.withLock { $0 = started }
                } catch {
                    logger.error("the master cannot restart: \(error)")
                }
            } while part.withLock({ $0 == nil })
            startedAt = .now
            logger.notice("the master has restarted")
        }
    }
}
