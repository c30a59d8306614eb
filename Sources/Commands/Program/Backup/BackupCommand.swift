import AdminClient
import Backup
import ClusterClient
import ClusterCommands
import CommandSupport
import Flags
import Glibc
import Model
import Platform
import Sockets
import Locks

/// `weed backup`: copies a running cluster's volumes to a directory.
///
/// Each run adds a generation, a numbered backup that can be restored later.
struct BackupCommand: Previewable {
    static let command = Command(
        "backup", "Back up volumes, a collection or the cluster to a directory.",
        details: """
            weed backup -dir=/backup
            weed backup -dir=/backup -collection=pics -generations=30 -limitMBps=50

            Each run makes a generation, and copies only what was appended since the last one. An \
            interrupted run is continued. It exits with 1 if a volume was not backed up whole. \
            The leader is told the result, and `weed status` shows it.
            """,
        commands: BackupInspection.commands + [
            ForgetBackupCommand.command, RestoreCommand.command.alias(from: "weed"),
        ],
        DryRun.option(BackupCommand.init))

    let masters: MasterList
    let directory: String
    let scope: ScopeFlags
    let generations: Int?
    let patience: Int?
    let megabytesPerSecond: Int
    let isFull, rebinds: Bool
    let settings: SettingFlags
    let metricsFile: String
    let output: OutputFormat
    private let invocation: Invocation

    init(_ flags: FlagReader) {
        flags.advise(on: "<command>", "Name the backup directory with -dir.")
        masters = MasterList(flags)
        directory = flags.path(
            "dir", default: ".", for: .store, "The backup directory; created if necessary.")
        generations = flags.optional(
            "generations",
            "Generations to keep of these volumes. The directory remembers it; at first it is "
                + "\(BackupOptions.defaultGenerations).")
        megabytesPerSecond = flags.value(
            "limitMBps", default: 0, "Transfer rate limit in MB/s; 0 is unlimited.")
        patience = flags.optional(
            "patience",
            "Seconds to wait for a leader, and again for volumes whose servers are down.")
        isFull = flags.isOn(
            "full", "Copy everything again, sharing nothing with earlier generations.")
        rebinds = flags.local {
            $0.isOn(
                "rebind", "Continue the directory although it seems to belong to another cluster.")
        }
        settings = SettingFlags(
            flags,
            replication: "Replication for a server that opens -dir; a restore does not use it.",
            ttl: "TTL, such as 3d, for a server that opens -dir; a restore does not use it.")
        metricsFile = flags.path(
            "metricsFile", default: "",
            "Write the time of the last complete backup to this file, in Prometheus's text format.")
        output = OutputFormat(flags)
        scope = ScopeFlags(flags)
        invocation = Invocation(flags)
    }

    func check() throws { _ = try options() }

    private func options() throws(UsageError) -> BackupOptions {
        guard !directory.isEmpty else { throw UsageError("-dir must not be empty") }
        guard (1...100_000).contains(generations ?? 1) else {
            throw UsageError("-generations must be 1 to 100000")
        }
        guard (0...1_000_000).contains(megabytesPerSecond) else {
            throw UsageError("-limitMBps must be 0 (no limit) to 1000000")
        }
        guard (0...86_400).contains(patience ?? 0) else {
            throw UsageError("-patience must be 0 to 86400")
        }
        try OutputPath.check(metricsFile, flag: "metricsFile")
        var options = BackupOptions()
        options.scope = try scope.scope()
        options.generations = generations
        options.bytesPerSecond = megabytesPerSecond << 20
        options.isFull = isFull
        options.patience = patience.map { .seconds($0) }
        options.rebinds = rebinds
        options.replication = try settings.replication()
        options.ttl = try settings.ttl()
        return options
    }

    var makesCopies: Bool { true }

    func preview(_ preview: Preview) throws {
        try awaitDisk(seconds: 0)
        try OutputPath.checkWritable(directory: self.directory)
        // The run creates its directory, which may be where the metrics go.
        if !metricsFile.isEmpty, PosixDisk().exists(self.directory) {
            try OutputPath.checkWritable(file: metricsFile)
        }
        let options = try options()
        let directory = BackupDirectory(directory, console: .terminal)
        try AdminSession.running(masters) { cluster in
            try await BackupRun.preview(
                from: RemoteSource(cluster, console: .terminal), to: directory, options,
                report: preview.report)
        }
    }

    func run() throws {
        if invocation.isBare, Invocation.isInteractive, try scope.scope().isEverything,
            !PosixDisk().exists("generations/volumes")
        {
            throw UsageError(
                "pass -dir=<directory> to back up the cluster, or name a subcommand: "
                    + BackupCommand.command.commands.map(\.name).joined(separator: ", "))
        }
        let options = try options()
        let directory = BackupDirectory(directory, console: .terminal)
        let writeMetrics = {
            @Sendable [metricsFile, path = self.directory] (hasSucceeded: Bool) throws in
            guard !metricsFile.isEmpty else { return }
            // Under a bare mount point, the file would be hidden once the disk is back.
            let record = SiteRecords(in: [])[path]
            if DirectorySite(path, .backup).lacksDisk(of: metricsFile, after: record) { return }
            let metrics = BackupMetrics(directory, options.scope, hasSucceeded: hasSucceeded)
            try OutputPath.write(metrics.text, to: metricsFile, flag: "metricsFile")
        }
        let running = Mutex<BackupReporter?>(nil)
        InterruptCleanup.install {
            do { try writeMetrics(false) } catch { Terminal.error("weed: \(error)") }
            running.withLock { $0 }?.reportInterruption()
        }
        let masters = self.masters.withPeers()
        let reporter = BackupReporter(masters, directory: self.directory, scope: options.scope)
        running.withLock { $0 = reporter }
        let outcomes = Outcomes(output)
        let lacksData = BucketSession.lossFinder(masters)
        func backUp() throws -> Generation {
            try AdminSession.with(masters, patience: options.patience) {
                cluster async throws(CommandFailure) in
                try await CommandFailure.catching {
                    var options = options
                    options.lacksData = lacksData
                    return try await BackupRun.perform(
                        from: RemoteSource(cluster, console: .terminal), to: directory, options,
                        report: outcomes.report)
                }
            }
        }
        SettingFlags.warnOfVariables(for: ["replication", "ttl"])
        let made = Result { () throws -> Generation in
            try awaitDisk(seconds: patience ?? 0)
            ReadOnlyHint.warn(about: [self.directory])
            // As root, switch to the directory's owner. Otherwise this run would create files that
            // the owner's later runs could not change.
            guard geteuid() == 0, let (user, path) = directory.owner else {
                return try backUp()
            }
            guard user.user == 0 || !directory.hasRootOwnedFiles else {
                Terminal.error(
                    "weed: parts of \(directory.path) belong to root: `chown -R` it to user \(user.user)"
                )
                return try backUp()
            }
            // Load the TLS keys first, because the owner may be unable to read them.
            for endpoint in [TLSEndpoint.httpClient, .grpcClient] { _ = endpoint.policy }
            return try user.impersonating(in: path) { try backUp() }
        }
        running.withLock { $0 = nil }
        switch made {
        case .success(let generation):
            let site = DirectorySite(self.directory, .backup)
            for failure in SiteRecords(in: []).save([site], in: []) {
                Terminal.error("weed: cannot record where the backup is mounted: \(failure)")
            }
            reporter.report(error: generation.shortfall, maxVolumeID: directory.maxVolumeID)
        case .failure(let error):
            reporter.report(error: "\(error)", maxVolumeID: directory.maxVolumeID)
        }
        let result = Result { try conclude(made.get(), outcomes, options.scope) }
        let metrics = Result { try writeMetrics((try? result.get()) != nil) }
        if case .failure = result, case .failure(let error) = metrics {
            Terminal.error("weed: \(error)")
        }
        try result.get()
        try metrics.get()
    }

    /// Throws unless the directory is on its disk, for which a run at boot may have to wait.
    private func awaitDisk(seconds: Int) throws(CommandFailure) {
        let obstacle = { @Sendable [directory] in SiteRecords.absence(of: directory, .backup) }
        guard let first = obstacle() else { return }
        let limit = min(.seconds(seconds), DiskWait.limit)
        let absence = try Work.run { () async throws(CommandFailure) -> String? in
            try await DiskWait.poll(after: first, for: limit, { obstacle() }) { _, line in
                Terminal.error("weed: \(line)")
            }
        }
        if let absence { throw .state(absence) }
    }

    /// Prints the result of a finished run, and throws unless its generation is complete.
    private func conclude(_ generation: Generation, _ outcomes: Outcomes, _ scope: VolumeScope)
        throws
    {
        let incomplete = generation.gap.map {
            "generation \(generation.number) is incomplete: \($0)"
        }
        do {
            try outcomes.finish()
        } catch {
            throw incomplete.map { CommandFailure("\(error); \($0)") } ?? error
        }
        if let incomplete { throw CommandFailure(incomplete) }
        guard output == .text else { return }
        let selection = scope.isEverything ? "" : " (only: \(scope))"
        Terminal.out(Terminal.line("generation \(generation.number) is complete\(selection)"))
    }
}
