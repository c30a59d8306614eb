import BucketMessages
import ClusterClient
import CommandSupport
import Gateway
import Log
import Master
import Volume

/// Starts the services of a server command: a master, a volume server, or both.
enum ComposedServer {
    /// How long start-up waits for the volume server to join its master.
    static let joinTime = Duration.seconds(5)
    /// How long start-up waits for a leader.
    static let leaderTime = Duration.seconds(2)

    /// Starts the master of `weed master`.
    static func start(
        _ settings: MasterSettings, _ process: ProcessSettings, _ context: ServerProcess.Context
    ) async throws(CommandFailure) -> ServerProcess.Running {
        let directories = ServerDirectories(nil, master: settings.directory)
        try await DiskWait(process: process, context: context)
            .until(masterPort: settings.ports.http) {
                directories.absences()[settings.directory].map { "\(settings.directory): \($0)" }
            }
        ReadOnlyHint.warn(about: [settings.directory])
        let master = try await MasterPart.start(settings, process, context, flag: "port")
        directories.record(logger: context.logger)
        let facts = StartFacts(process: process, master: (settings, master.ports))
        return ServerProcess.Running(
            settle: { _ = await master.hasLeader(within: ComposedServer.leaderTime) },
            report: { report(facts, master, gateway: nil, took: $0, context) },
            stops: [{ await master.stop() }])
    }

    /// Starts the master and the volume server of `weed server`.
    static func start(
        _ configuration: ServerConfiguration, _ context: ServerProcess.Context
    ) async throws(CommandFailure) -> ServerProcess.Running {
        let process = configuration.process
        let supervised =
            configuration.lacksMaster
            ? nil : try await SupervisedMaster(configuration.master, process, context)
        let master = supervised?.first
        let masters =
            master?.masters ?? MasterList(masters: configuration.otherMasters, isGiven: false)
        let directory = configuration.master.directory
        if master == nil {
            context.logger.error("the master does not run until \(directory) can be used")
        }
        let volume: VolumePart
        do throws(CommandFailure) {
            var settings = configuration.volume
            settings.masters = masters
            volume = try await VolumePart.start(
                settings, process, context, prefix: "volume.",
                volumeSizeLimit: configuration.master.volumeSizeLimit,
                masterDirectory: master == nil ? nil : directory,
                awaitedMaster: master == nil ? directory : nil)
        } catch {
            await supervised?.stop()
            throw error
        }
        var gateway: GatewayPart?
        do throws(CommandFailure) {
            if let settings = configuration.gateway {
                gateway = try await GatewayPart(
                    settings, process, context, masters: masters,
                    neighbor: Neighbor(volume.service))
            }
        } catch {
            await supervised?.stop()
            await volume.stop()
            throw error
        }
        var facts = volume.facts(process)
        facts.master = master.map { (configuration.master, $0.ports) }
        // The master stops before the volume server, so that no new file ids are assigned while
        // in-flight uploads finish.
        return ServerProcess.Running(
            settle: {
                // Wait, so that the first request after the ready message finds a volume server.
                guard await master?.hasLeader(within: ComposedServer.leaderTime) != false else {
                    return
                }
                if await !volume.joined(within: ComposedServer.joinTime) {
                    context.logger.warning(
                        "the volume server has not joined its master yet",
                        metadata: ["seconds": "\(ComposedServer.joinTime)"])
                }
            },
            report: { [facts, gateway] in report(facts, master, gateway: gateway, took: $0, context)
            },
            loadNewVolumes: { try await volume.service.loadNewVolumes() },
            stops: [
                { [gateway] in await gateway?.stop() }, { _ = await volume.leave() },
                { await supervised?.stop() }, { await volume.stop() },
            ])
    }

    /// Returns the startup report of a process with a master, which knows its cluster only by now.
    private static func report(
        _ facts: StartFacts, _ master: MasterPart?, gateway: GatewayPart?, took time: Duration,
        _ context: ServerProcess.Context
    ) -> [String] {
        var facts = facts
        if let master {
            facts.cluster = master.service.report
            facts.masterHost = master.service.advertisedHost
        }
        return StartReport(facts, took: time, listening: context.listening).lines
            + (gateway?.report ?? [])
    }
}

extension ComposedServer {
    /// Starts the master and the disk servers of `weed server -eachDisk`.
    static func start(
        _ configuration: ServerConfiguration, _ layout: DiskLayout, _ context: ServerProcess.Context
    ) async throws(CommandFailure) -> ServerProcess.Running {
        let process = configuration.process
        let supervised = try await SupervisedMaster(configuration.master, process, context)
        let master = supervised.first
        var started: SupervisedDisks?
        let disks: SupervisedDisks
        var gateway: GatewayPart?
        do throws(CommandFailure) {
            try DiskRecord.prepare(layout, responsive: configuration.readableDirectories)
            ServerDirectories(nil, master: layout.masterDirectory).record(logger: context.logger)
            disks = try await SupervisedDisks(layout, masters: master.masters, context)
            started = disks
            if let settings = configuration.gateway {
                gateway = try await GatewayPart(settings, process, context, masters: master.masters)
            }
        } catch {
            await supervised.stop()
            await started?.stop()
            throw error
        }
        return ServerProcess.Running(
            settle: {
                guard await master.hasLeader(within: ComposedServer.leaderTime),
                    await !disks.joined(within: ComposedServer.joinTime)
                else { return }
                context.logger.warning("not all disks' volume servers have joined the master yet")
            },
            report: { [gateway] in
                var facts = StartFacts(
                    process: process, master: (configuration.master, master.ports))
                facts.disks = (layout.whole, disks.report(host: process.address.host))
                return report(facts, master, gateway: gateway, took: $0, context)
            },
            loadNewVolumes: {
                disks.reload()
                return []
            },
            stops: [
                { [gateway] in await gateway?.stop() }, { await supervised.resignIfAlone() },
                { await disks.leave() }, { await supervised.stop() }, { await disks.stop() },
            ])
    }

    /// Starts the volume server of `weed volume`.
    static func start(
        _ settings: VolumeSettings, _ process: ProcessSettings, _ context: ServerProcess.Context
    ) async throws(CommandFailure) -> ServerProcess.Running {
        let volume = try await VolumePart.start(settings, process, context, prefix: "")
        let facts = volume.facts(process)
        return ServerProcess.Running(
            report: { StartReport(facts, took: $0, listening: context.listening).lines },
            loadNewVolumes: { try await volume.service.loadNewVolumes() },
            stops: [{ await volume.stop() }])
    }
}
