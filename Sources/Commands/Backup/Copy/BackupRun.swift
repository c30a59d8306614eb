import ClusterClient
import Model
import Needles
import Platform

/// One run of `weed backup`, which creates a generation: a numbered backup of a set of volumes.
///
/// Each volume is committed and pruned independently of the others, except that its last complete
/// generation stays until the whole run is complete; ``Pruner`` has the exception.
package struct BackupRun {
    private let source: any BackupSource
    private let directory: BackupDirectory
    private let options: BackupOptions
    private let report: VolumeReport
    private var generation: Generation
    private var pruner: Pruner
    /// The volumes to back up, with their sizes.
    private var planned: [VolumeID: (name: VolumeName, size: UInt64)] = [:]
    private var unconverted: Set<VolumeID> = []
    private var rules: [CollectionRule]?

    /// The selected ids that neither the cluster nor an earlier run knows.
    private var unknown: [VolumeID] { options.scope.ids.filter { planned[$0] == nil } }

    /// Creates a generation, or resumes an interrupted one.
    ///
    /// A volume that fails is reported, and the others are backed up. If the directory cannot be written at
    /// all, this throws and the generation stays unfinished.
    package static func perform(
        from source: any BackupSource, to directory: BackupDirectory, _ options: BackupOptions,
        report: @escaping VolumeReport
    ) async throws -> Generation {
        let lock = try directory.lock()
        defer { withExtendedLifetime(lock) {} }
        var run = try await BackupRun(source, directory, options, report)
        do {
            try await run.run()
        } catch  where LocalFault(error) != nil {
            throw run.abort(after: error)
        }
        return run.generation
    }

    /// Reports what ``perform(from:to:_:report:)`` would do, without writing to the directory.
    package static func preview(
        from source: any BackupSource, to directory: BackupDirectory, _ options: BackupOptions,
        report: @escaping VolumeReport
    ) async throws {
        try directory.checkHasOnlyBackups()
        let run = try await BackupRun(source, directory, options, report)
        for id in run.unknown { report(id, .failure(run.absence(of: [id]))) }
        for (id, volume) in run.planned.sorted(by: { $0.key < $1.key }) {
            do {
                report(id, .success(try await run.preview(volume.name, size: volume.size)))
            } catch {
                report(id, .failure(ClientFailure(thrown: error)))
            }
        }
        if let gap = run.generation.gap { throw ClientFailure(gap) }
    }

    private func preview(_ name: VolumeName, size: UInt64) async throws -> String {
        guard !unconverted.contains(name.id) else { throw ClientFailure.unconverted(name.id) }
        let members = try await source.members(of: name.id)
        let history = directory.history(of: name.id)
        var hasExpired = false
        if members == nil, let last = try history.newestIntact() {
            hasExpired = history.hasExpired(last, at: await source.trustedTime())
        }
        let isGone = members?.isDeleted == true || hasExpired
        guard isGone || members?.nodes.isEmpty == false else {
            throw ClientFailure("it is on no connected server")
        }
        let pruned = try history.generations().filter { $0 < generation.number }
            .dropLast(max(0, pruner.keeps(name) - 1))
        let action = isGone ? "be recorded as deleted" : "be backed up (\(Quantity.size(size)))"
        return "would \(action) in generation \(generation.number)"
            + (pruned.isEmpty ? "" : "; generations to prune: \(Array(pruned).listed(50))")
    }

    private init(
        _ source: any BackupSource, _ directory: BackupDirectory, _ options: BackupOptions,
        _ report: @escaping VolumeReport
    ) async throws {
        self.source = source
        self.directory = directory
        self.options = options
        self.report = report
        let id = try await source.topologyID()
        let last = try directory.newestGeneration()
        let newest = try directory.generations().last ?? 0
        // Reuse the number of an interrupted run. Otherwise repeated failures would cause the good
        // generations to be pruned.
        let resumed = last.flatMap { last in
            last.finished == nil && last.number == newest
                && last.names.allSatisfy(options.scope.contains)
                ? last : nil
        }
        generation = Generation(
            number: resumed?.number ?? newest + 1, started: WallClock.seconds, cluster: id,
            keeps: last?.keeps ?? BackupOptions.defaultGenerations, ids: last?.ids ?? IssuedIDs(),
            volumes: [], scope: options.scope)
        pruner = try Pruner(directory, newest: last)
        // List the volumes first. Listing waits until the servers have reported to a new leader,
        // and the checks below depend on those reports.
        let volumes = try await source.volumes(in: options.scope)
        if let last, last.cluster != id { try await rebind(from: last.cluster) }
        try await plan(volumes, unfinished: resumed?.names ?? [])
    }

    /// Checks that backups may continue in this directory after a change of the cluster id.
    ///
    /// Throws unless `-rebind` was given or the volumes show that the cluster is the same.
    private func rebind(from earlier: String) async throws {
        let facts =
            "\(directory.path) has backups of cluster \"\(earlier)\", and \(source.name) leads "
            + "cluster \"\(generation.cluster)\""
        var identity = SameClusterCheck(source: source, directory: directory)
        if !options.rebinds, let reason = try await identity.mismatchReason() {
            throw ClientFailure.state(
                "\(facts); \(reason): check -master. Another cluster needs a new -dir, even if it "
                    + "was filled from this one by name or as objects. Pass -rebind only if it has the "
                    + "same volumes under the same ids, as after a takeover")
        }
        directory.console.notice("\(facts); the backups continue with the latter")
    }

    /// Collects the volumes: those that the leader knows, and those that earlier runs have seen.
    private mutating func plan(_ found: SourceVolumes, unfinished: [VolumeName]) async throws {
        let scope = options.scope
        let saved = try (scope.namesVolumes ? scope.ids : directory.volumes()).compactMap {
            try directory.history(of: $0).newestIntact()?.name
        }
        for name in unfinished + saved + found.unconverted where scope.contains(name) {
            planned[name.id] = (name, 0)
        }
        for (name, size) in found.sizes { planned[name.id] = (name, size) }
        generation.gap = found.gap
        guard !planned.isEmpty || scope.isEverything else { throw absence(of: scope.ids) }
        unconverted = Set(found.unconverted.map(\.id))
        if let number = options.generations { pruner.keep(number, of: scope, with: planned.keys) }
        generation.keeps = planned.values.map { pruner.keeps($0.name) }.max() ?? generation.keeps
        generation.volumes = planned.values.map(\.name.description).sorted()
        generation.ids.include(IssuedIDs(maxVolumeId: planned.keys.max() ?? 0))
        generation.ids.include(try await source.issuedIDs())
        rules = try await source.rules()
    }

    private func absence(of ids: [VolumeID]) -> ClientFailure {
        let scope = VolumeScope(ids: ids, collection: options.scope.collection)
        return ClientFailure(
            generation.gap ?? "the cluster has no \(scope); see `weed volume list`")
    }

    private mutating func run() async throws {
        let volumes = planned.values.sorted { $0.name.copyOrder < $1.name.copyOrder }
        // Prune before copying, so that lowering `-generations` frees space on a full disk. Errors
        // are reported later, when the volume is backed up.
        for (name, _) in volumes { try? pruner.prune(name, upTo: generation.number - 1) }
        let commands = SuggestedCommands(directory: directory.path, master: source.name)
        try await withRoom { [pruner, directory, generation, rules] in
            try pruner.save()
            try directory.save(generation)
            guard let rules else { return }
            try SavedRules(in: directory).save(rules, generation: generation.number, commands)
        }
        let total = volumes.reduce(0) { $0 + $1.size }
        let meter = directory.console.meter("backup", total: total)
        defer { meter.finish() }
        var saver = VolumeSaver(
            source: source, directory: directory, options: options, generation: generation.number,
            commands: commands, meter: meter, links: try ServedLinks(in: directory))
        var done = UInt64(0)
        var failed = unknown
        var deleted = [VolumeID]()
        for id in failed { report(id, .failure(absence(of: [id]))) }
        var queue = volumes[...]
        var postponed: Set<VolumeID> = []
        var retries = RetryRounds(options, console: directory.console)
        var buckets = BucketRounds(of: volumes.map(\.name), from: source, to: directory, options)
        func conclude(_ id: VolumeID, _ result: BucketRounds.Saved) {
            if case .failure = result { failed.append(id) }
            if case .success(.deleted) = result { deleted.append(id) }
            report(id, result.map(\.description))
        }
        while true {
            if queue.isEmpty {
                queue = try await retries.next().compactMap { planned[$0] }[...]
                saver.failures = [:]
            }
            guard let (name, size) = queue.popFirst() else { break }
            meter.note("volume \(name.id)")
            let result: Result<VolumeSaver.Outcome, ClientFailure>
            do {
                result = try await backUp(name, with: &saver)
            } catch let error as VolumeSaver.Unreachable {
                if retries.add(name.id) { continue }
                result = .failure(ClientFailure("not backed up: \(error)"))
            } catch  where LocalFault(error) == .diskFull {
                // The volumes that an earlier run has left with two copies go first, to make room.
                postponed.insert(name.id)
                let ahead = queue.filter {
                    !postponed.contains($0.name.id) && pruner.hasReplacedCopy($0.name)
                }
                guard !ahead.isEmpty else { throw error }
                try directory.history(of: name.id).discardIncoming()
                let moved = Set(ahead.map(\.name.id))
                queue.removeAll { moved.contains($0.name.id) }
                queue.insert(contentsOf: ahead + [(name: name, size: size)], at: queue.startIndex)
                continue
            }
            if !buckets.keep(result, of: name) { conclude(name.id, result) }
            done += size
            meter.update(done: done, total: total)
        }
        for (name, result) in try await saveAgain(&buckets, with: saver) {
            planned[name.id] = (name, 0)
            generation.ids.include(IssuedIDs(maxVolumeId: name.id))
            conclude(name.id, result)
        }
        for id in deleted { planned[id] = nil }
        generation.volumes = planned.values.map(\.name.description).sorted()
        var finished = generation
        finished.finished = WallClock.seconds
        finished.failed = failed.sorted()
        try await withRoom { [directory] in try directory.save(finished) }
        generation = finished
        if generation.isComplete {
            pruner.noteComplete(generation.number, of: options.scope)
            for (name, _) in volumes { try prune(name) }
        }
        try pruner.finish(generation, volumes: deleted, scope: options.scope)
    }

    private mutating func saveAgain(_ buckets: inout BucketRounds, with saver: VolumeSaver)
        async throws -> [(name: VolumeName, result: BucketRounds.Saved)]
    {
        var saver = saver
        saver.options.isFull = false
        // A bucket that is deleted during the run must not leave names without data, or the reverse.
        saver.keepsDeleted = false
        return try await buckets.run { name in
            do {
                return try await backUp(name, with: &saver)
            } catch {
                saver.failures = [:]
                throw error
            }
        }
    }

    /// Runs `body`, and again after each old copy that is removed because the disk is full.
    private mutating func withRoom<Value>(_ body: () async throws -> Value) async throws -> Value {
        while true {
            do {
                return try await body()
            } catch  where LocalFault(error) == .diskFull {
                guard try pruner.makeRoom(among: planned.values.map(\.name)) else { throw error }
            }
        }
    }

    private mutating func prune(_ name: VolumeName) throws {
        do {
            try pruner.prune(name, upTo: generation.number)
        } catch  where !Task.isCancelled {
            directory.console.notice("volume \(name.id) is backed up, and was not pruned: \(error)")
        }
    }

    /// Backs up and prunes one volume.
    ///
    /// Throws only on a full disk, an unreachable volume or cancellation. Other errors are returned
    /// as the result.
    private mutating func backUp(
        _ name: VolumeName, with saver: inout VolumeSaver
    ) async throws -> Result<VolumeSaver.Outcome, ClientFailure> {
        guard !unconverted.contains(name.id) else {
            return .failure(ClientFailure("not backed up: \(ClientFailure.unconverted(name.id))"))
        }
        do {
            let outcome = try await withRoom { try await saver.save(name.id) }
            try prune(name)
            if case .whole = outcome { pruner.noteWholeBackup(of: name) }
            guard case .partial(let problem) = outcome else { return .success(outcome) }
            return .failure(ClientFailure("backed up in part: \(problem)"))
        } catch  where LocalFault(error) != .diskFull && !Task.isCancelled {
            if error is VolumeSaver.Unreachable { throw error }
            let advice = LocalFault(error) == nil ? "" : "; " + LocalFault.accessAdvice(directory)
            return .failure(ClientFailure("not backed up: \(error)\(advice)"))
        }
    }

    /// Returns the final error of a run, with advice.
    ///
    /// If the disk is full, also deletes the unfinished transfers to free space.
    private func abort(after error: any Error) -> ClientFailure {
        var advice = LocalFault.accessAdvice(directory)
        if LocalFault(error) == .diskFull {
            for id in (try? directory.volumes()) ?? [] {
                try? directory.history(of: id).discardIncoming()
            }
            advice =
                pruner.wasBlocked
                ? "wait for the restore or verification that keeps old generations from being pruned"
                : "removing old generations would free nothing more, so free space"
        }
        let state = generation.finished == nil ? "unfinished" : "saved"
        return ClientFailure(
            "\(error); generation \(generation.number) is \(state), and no volume has lost its newest backup: "
                + "\(advice), and run it again")
    }
}
