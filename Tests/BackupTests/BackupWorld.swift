import ClusterClient
import Model
import Needles
import Platform
import TestSupport

@testable import Backup

/// A cluster and a backup directory, with the commands that an operator runs on them.
struct BackupWorld: Sendable {
    let cluster: ModelCluster
    var disk: FaultyDisk
    let bug: PlantedBug?
    private let folder: TemporaryDirectory

    init(bug: PlantedBug? = nil) throws {
        folder = try TemporaryDirectory("backup", inMemory: true)
        cluster = try ModelCluster(id: "first")
        disk = FaultyDisk(root: folder.path, bug: bug)
        self.bug = bug
    }

    func directory(_ console: RecordingConsole = RecordingConsole(), steps: Steps = Steps())
        -> BackupDirectory
    {
        var disk = disk
        disk.steps = steps
        return BackupDirectory(folder.path, console: console, disk: disk)
    }

    func generations(of id: VolumeID) throws -> [Int] {
        try directory().history(of: id).generations()
    }

    func list() throws -> [GenerationSummary] {
        try directory().generations().isEmpty ? [] : try GenerationSummary.list(directory())
    }

    func backUp(
        _ options: BackupOptions = BackupOptions(),
        _ console: RecordingConsole = RecordingConsole(),
        steps: Steps = Steps(), meanwhile: @escaping @Sendable () async throws -> Void = {},
        listing: @escaping @Sendable () async throws -> Void = {}
    ) async throws -> Generation {
        var options = options
        options.retryPause = .zero
        options.roundPause = .zero
        options.syncInterval = .zero
        let source = ModelConnection(
            cluster: cluster, steps: steps, bug: bug, meanwhile: meanwhile, listing: listing)
        return try await steps.run { [options] in
            try await BackupRun.perform(
                from: source, to: directory(console, steps: steps), options, report: console.report)
        }.get()
    }

    /// Restores a scope, or else some files; throws what the command would exit with 1 for.
    func restore(
        _ number: Int, _ scope: VolumeScope = VolumeScope(), files: [FileID] = [],
        into target: ModelCluster, _ options: RestoreOptions = RestoreOptions(),
        steps: Steps = Steps(),
        meanwhile: @escaping @Sendable () async throws -> Void = {}
    ) async throws {
        let connection = ModelConnection(
            cluster: target, steps: steps, bug: bug, meanwhile: meanwhile)
        let console = RecordingConsole()
        try await steps.run {
            let run = RestoreRun(
                from: try GenerationReader(directory(console), number), to: connection,
                buckets: connection, options)
            guard files.isEmpty else { return try await run.restore(files, report: console.report) }
            try await run.restore(scope, report: console.report)
        }.get()
        if let error = console.errors.first { throw ClientFailure(error) }
    }

    func verify(_ number: Int, _ scope: VolumeScope = VolumeScope()) throws {
        let console = RecordingConsole()
        try GenerationReader(directory(console), number).verify(scope, report: console.report)
        if let error = console.errors.first { throw ClientFailure(error) }
    }
}

extension BackupOptions {
    init(_ scope: VolumeScope = VolumeScope(), keeping generations: Int?) {
        self.init()
        self.scope = scope
        self.generations = generations
    }
}

extension VolumeInfo {
    var name: VolumeName { VolumeName(collection: collection, id: id) }
}
