import CRuntime
import ClusterClient
import CommandSupport
import Flags
import Glibc
import Locks
import Log
import Model
import Needles
import Platform
import Sockets
import Volume

/// The child process in which `weed server -eachDisk` runs the volume server of one directory.
///
/// The child gets its parent's command line, so that every setting and every reload means the same in both.
struct DiskServer: Sendable {
    /// The word before the directory and the parent's arguments.
    static let argument = "--disk"

    /// What only the volume server of a disk server is told.
    struct Role: Sendable {
        let own: OwnDisk
        /// Why the server runs without its disk, if it does.
        let obstacle: String?
        /// Takes the disk out of service, because it belongs to the cluster with this id.
        let refuse: @Sendable (String) -> Void
    }

    private static let sending = Mutex(())

    /// Ties this process to its parent; call it before anything that may take long.
    static func attach(_ path: String) {
        unsafe weed_child_attach("weed-disk")
        // Only the parent speaks to systemd.
        _ = unsafe unsetenv("NOTIFY_SOCKET")
        Terminal.name(source: path)
        // The next server of this directory needs the same ports, even if this one is stuck.
        ListenerRelay.install(
            start: { weed_relay_start($0) }, receive: { unsafe weed_relay_receive($0, $1, &$2) })
    }

    /// Runs until the parent or a signal stops it.
    static func run(_ path: String, _ command: ServerCommand) throws {
        var channel = DiskChannel(STDIN_FILENO)
        guard let assignment = channel.receive(DiskChannel.Assignment.self),
            let masters = MasterList(argument: assignment.masters)
        else { throw UsageError("\(argument) is only for `weed server -eachDisk` itself") }
        do {
            let layout = try DiskLayout(command)
            guard layout.paths.firstIndex(of: path) == assignment.position else {
                throw CommandFailure.state(
                    "-dir has changed since the start: restart `weed server`")
            }
            var process = try ProcessSettings(command.process)
            process.threads = (process.threads + layout.paths.count - 1) / layout.paths.count
            process.metrics = MetricsPort(host: process.metrics.host, port: 0)
            var settings = layout.settings(at: assignment.position)
            settings.masters = MasterList(masters: masters.masters, isGiven: false)
            let record = DiskRecord(path, masterDirectory: layout.masterDirectory)
            let sizeLimit = UInt64(command.master.volumeSizeLimitMB) << 20
            try ServerProcess(process, command.process) { [process, settings, channel] context in
                let watch = DiskWatch(
                    record: record, foreign: assignment.foreign, logger: context.logger)
                watch.followMounts()
                let obstacle = assignment.obstacle ?? watch.claim()
                var settings = settings
                settings.role = Role(
                    own: obstacle == nil ? record.ownDisk : OwnDisk(), obstacle: obstacle
                ) { cluster in
                    send(.foreign(.init(directoryID: record.presentID, cluster: cluster)))
                    watch.restart("the disk belongs to another cluster")
                }
                let volume = try await VolumePart.start(
                    settings, process, context, prefix: "volume.", volumeSizeLimit: sizeLimit,
                    masterDirectory: record.stateDirectory)
                if obstacle == nil { watch.follow(volume.service.store) }
                if assignment.obstacle != nil { watch.rest() }
                SystemThread.detach(name: "parent") { obey(channel, volume, watch, context) }
                return running(volume, obstacle: obstacle)
            }.runUntilStopped()
        } catch {
            send(.failed("\(error)"))
            throw error
        }
    }

    private static func running(_ volume: VolumePart, obstacle: String?) -> ServerProcess.Running {
        let count = volume.service.store.volumes.count
        send(.serving(port: volume.service.port, volumes: count, obstacle: obstacle))
        return ServerProcess.Running(
            settle: { if await volume.joined(within: ComposedServer.joinTime) { send(.joined) } },
            report: { _ in obstacle == nil ? volume.recoveryLines.map { "weed: \($0)" } : [] },
            loadNewVolumes: { try await volume.service.loadNewVolumes() },
            stops: [{ await volume.stop() }])
    }

    private static func obey(
        _ channel: DiskChannel, _ volume: VolumePart, _ watch: DiskWatch,
        _ context: ServerProcess.Context
    ) {
        var channel = channel
        while let order = channel.receive(DiskChannel.Order.self) {
            switch order {
            case .stop:
                context.stop()
                // The requests that wait for a stalled disk would only use up their time to finish.
                watch.exitOnStall { send(.failed($0)) }
            case .sendMetrics: Task { send(.metrics(await context.metrics.text())) }
            case .leave:
                Task {
                    await volume.leave()
                    send(.left)
                }
            }
        }
        // The parent may have died before the kernel was asked to end this process with it.
        weed_child_exit(1)
    }

    private static func send(_ report: DiskChannel.Report) {
        sending.withLock { _ in DiskChannel.send(report, to: STDIN_FILENO, waits: true) }
    }
}
