import BucketMessages
import Buckets
import Bytes
import ClusterClient
import Locks
import Model
import Needles
import ReplicaControl

/// Compares the objects of one bucket with its backup, and stores them anew as the options allow.
final class ObjectRestorer: Sendable {
    private struct Findings {
        var notes: [String] = []
        var problems: [String] = []
        var restored = 0
        /// Whether objects came back with whole volumes, which `restored` does not count.
        var hasNewVolume = false
        /// The objects that were restored, unless that is the whole bucket.
        var selection: ObjectSelection?
        var lost = 0
        /// The keys of the lost names that can be read.
        var lostKeys = Set<NeedleKey>()
    }

    /// The backup's chunks, which are read in turn, because a volume is opened only once.
    private actor Chunks {
        private let data: SavedData

        init(_ reader: GenerationReader) {
            // Chunks never change, so another generation serves if this one lacks their volume.
            data = SavedData { id in
                let other = try? reader.directory.history(of: id).newestWithContent()
                return try reader.open(
                    (try? reader.backup(of: id)) ?? other ?? reader.backup(of: id)
                ).image
            }
        }

        func read(_ id: FileID) -> ByteBuffer? { try? data.chunk(id) }
    }

    private let bucket: BucketName
    private let run: RestoreRun
    private let chunks: Chunks
    private let findings = Mutex(Findings())

    init(of bucket: BucketName, for run: RestoreRun) {
        self.bucket = bucket
        self.run = run
        chunks = Chunks(run.reader)
    }

    private var options: RestoreOptions { run.options }
    private var console: any Console { run.reader.directory.console }

    func note(_ text: String) { findings.withLock { $0.notes.append(text) } }
    private func fail(_ text: String) { findings.withLock { $0.problems.append(text) } }

    /// Runs the work, and describes everything that it has found.
    func result(of work: () async throws -> Void) async -> Result<String, ClientFailure> {
        do { try await work() } catch { fail("\(error)") }
        var found = findings.withLock { $0 }
        if found.hasNewVolume { found.notes.insert("its volumes are restored", at: 0) }
        if found.restored > 0 || !found.hasNewVolume {
            found.notes.append("\(found.restored) \(options.isDryRun ? "would be " : "")restored")
        }
        if found.restored > 0 || found.hasNewVolume, !options.isDryRun,
            let warning = await run.buckets.expiryWarning(
                for: found.selection ?? ObjectSelection(bucket))
        {
            found.notes.append(warning)
        }
        if found.lost > 0 {
            found.problems.append(
                "neither the cluster nor this generation has the present data of "
                    + "\(Quantity.count(found.lost, "object")): "
                    + "bring back missing servers, or try an earlier -generation with -damaged; only then "
                    + "\(run.commands.weed("bucket check -repair \(bucket)")) "
                    + "deletes the names that still have no data")
        }
        let text = (["bucket \(bucket): " + found.notes.joined(separator: ", ")] + found.problems)
            .joined(separator: "; ")
        return found.problems.isEmpty ? .success(text) : .failure(ClientFailure(text))
    }

    private var savedChunks: SavedChunks {
        // A detached task keeps the reading of a whole volume off the event loop.
        { [chunks] id in await Task.detached { await chunks.read(id) }.value }
    }

    private func repair(_ bucket: BucketHandle) -> BucketRepair {
        BucketRepair(bucket, isDryRun: options.isDryRun, saved: savedChunks) {
            [self] name, outcome in
            guard outcome.isLost else { return findings.withLock { $0.restored += 1 } }
            findings.withLock { findings in
                findings.lost += 1
                if let name { findings.lostKeys.insert(RecordKey.object(name)) }
            }
            console.notice("bucket \(self.bucket): \(ObjectSelection.quoted(name)) is lost")
        }
    }

    /// Tells status and later runs that the names lack their data, until a check has passed.
    func markIncomplete() async {
        guard !options.isDryRun else { return }
        try? await run.buckets.perform(in: bucket) {
            await SweepRecord.noteCheck(of: $0, hasLosses: true)
        }
    }

    /// Gives the bucket's present names their data, which undoes nothing that a client has done.
    ///
    /// The uploads that began before `time` are dropped if the bucket may have lacked a volume.
    func check(since time: UInt64, hasNewVolume: Bool) async throws {
        findings.withLock { $0.hasNewVolume = hasNewVolume }
        try await run.buckets.perform(in: bucket) { [self] bucket in
            let repair = repair(bucket)
            let finding = try? await SweepRecord(of: bucket).finding(every: .zero)
            let dropped =
                hasNewVolume || finding == .dataMissing
                ? try await repair.dropUploads(begunBefore: time) : 0
            if let count = try await repair.checkAndReport(removesLost: false) {
                note("\(Quantity.count(count, "object")) checked")
            }
            if dropped > 0 { note("\(Quantity.count(dropped, "unfinished upload")) dropped") }
        }
        try await returnToSavedRecords()
    }

    /// Gives the lost names their saved versions if the options allow that, and otherwise offers it.
    ///
    /// An object that was overwritten after the backup is lost although the backup has a version of it.
    private func returnToSavedRecords() async throws {
        let lost = findings.withLock { $0.lostKeys }
        let replaces = options.replacesLost || options.replacesDamaged || options.overwrites
        let saved = SavedRecords(
            bucket: bucket, run: run, chunks: savedChunks, replaces: replaces)
        let count = try await saved.restore(lost)
        guard count > 0 else { return }
        guard replaces else {
            return fail(
                run.commands.restore("-bucket=\(bucket)", from: run.reader.number, ["-damaged"])
                    + " returns \(Quantity.count(count, "lost object")) to the saved version")
        }
        let hasLosses = findings.withLock { findings in
            findings.restored += count
            findings.lost -= count
            return findings.lost > 0
        }
        guard !hasLosses, !options.isDryRun else { return }
        try await run.buckets.perform(in: bucket) {
            await SweepRecord.noteCheck(of: $0, hasLosses: false)
        }
    }

    /// Compares all saved objects, as a restore of volumes does with files.
    func compareAll(with names: VerifiedVolume, isReplaced: Bool) async throws {
        var deleted = Set<NeedleKey>()
        if options.addsLost, !isReplaced {
            let row = try await run.target.requireVolume(names.backup.volume)
            deleted = try await run.restorer(of: names, row, options).deletedKeys()
        }
        let all = ObjectSelection(bucket)
        let left = try await compare(all, with: names, checksData: false) { [options, deleted] in
            options.addsMissing || (options.addsLost && !deleted.contains($0))
        }
        let record = options.acceptedOutcomes.isEmpty ? fail : note
        if left.changed > 0 { record("\(left.changed) changed since the backup and left so") }
        guard left.absent > 0 else { return }
        guard !options.addsLost else { return note("\(left.absent) deleted since and left so") }
        fail(
            "\(left.absent) absent: \(run.commands.restore(all.flags, from: names.backup.generation)) "
                + "puts them back, even those that a client has deleted on purpose")
    }

    /// Creates the bucket, which the cluster lacks, with all its saved objects.
    func restoreAll(from names: VerifiedVolume) async throws {
        let saved = SavedNames(names.image)
        guard try saved.objects(where: { _ in true }).keys.isEmpty else {
            return try await restore(ObjectSelection(bucket), from: names, addsMissing: true)
        }
        _ = try await ensureBucket(like: saved, mayCreate: true)
    }

    /// Restores the selected objects, as a restore of named files does.
    func restore(_ objects: ObjectSelection, from names: VerifiedVolume, addsMissing: Bool)
        async throws
    {
        findings.withLock { $0.selection = objects }
        let left = try await compare(objects, with: names, checksData: true) { _ in addsMissing }
        if let problem = names.problem { fail(problem) }
        guard left.changed > 0, options.addsMissing, !options.overwrites else { return }
        fail(
            "\(left.changed) changed since the backup: "
                + run.commands.restore(objects.flags, from: names.backup.generation, ["-overwrite"])
                + " discards their present versions")
    }

    /// Writes what the options ask for, and counts the objects that are left different.
    private func compare(
        _ objects: ObjectSelection, with volume: VerifiedVolume, checksData: Bool,
        adds: @escaping @Sendable (NeedleKey) -> Bool
    ) async throws -> (absent: Int, changed: Int) {
        let names = SavedNames(volume.image)
        let keys = try names.objects { objects.contains($0.name) }.keys
        guard !keys.isEmpty || !checksData else {
            throw ClientFailure(
                "generation \(volume.backup.generation) has no such object; choose another with -generation"
            )
        }
        note("\(keys.count) in the backup")
        if checksData, try await !ensureBucket(like: names, mayCreate: keys.contains(where: adds)) {
            findings.withLock { $0.restored += keys.count }
            return (0, 0)
        }
        if objects.prefix.isEmpty, !objects.isExact { try await noteMissingSettings(of: names) }
        // Damage to the backup may have destroyed a later version.
        let overwrites = options.overwrites && volume.problem == nil
        let meter = console.meter(
            "bucket \(bucket)", total: UInt64(keys.count), unit: .items("objects"))
        defer { meter.finish() }
        var left = (absent: 0, changed: 0)
        for batch in keys.batches(of: BucketHandle.lookupWindow) {
            let records = try batch.map(names.record)
            let present = try await run.buckets.perform(in: bucket) {
                try await $0.presentRecords(like: records)
            }
            var wanted: [ObjectReviver.Step] = []
            var same: [NameRecord] = []
            for (key, record) in zip(batch, records) {
                switch present[record.name] {
                case nil where adds(key): wanted.append(ObjectReviver.Step(record, over: nil))
                case nil: left.absent += 1
                case let current?
                where current.etag == record.etag && current.metadata == record.metadata:
                    if checksData { same.append(current) }
                case let current? where overwrites:
                    wanted.append(ObjectReviver.Step(record, over: current))
                default: left.changed += 1
                }
            }
            try await run.buckets.perform(in: bucket) { [self, wanted, same] in
                try await repair($0).restore(wanted)
                try await repair($0).check(same)
            }
            meter.advance(UInt64(batch.count))
        }
        if options.overwrites, left.changed > 0 {
            fail("none was overwritten, because the backup's names are damaged")
        }
        return left
    }

    /// Names the saved settings that the bucket lacks, since its owner may or may not want them.
    private func noteMissingSettings(of names: SavedNames) async throws {
        guard let saved = try? names.settings().map(\.name), !saved.isEmpty else { return }
        let present = try await run.buckets.perform(in: bucket) {
            try await BucketConfiguration(of: $0)
        }
        let missing = saved.filter { present[$0] == nil }
        guard !missing.isEmpty else { return }
        note(
            "it lacks the saved \(missing.sorted().joined(separator: " and ")), which a restore "
                + "sets only in a bucket that it creates")
    }

    /// Creates the bucket if the cluster lacks it, and returns `false` if a dry run has not.
    private func ensureBucket(like names: SavedNames, mayCreate: Bool) async throws -> Bool {
        let settings = try names.settings()
        return try await run.buckets.perform(in: bucket) { [self] in
            let life = BucketLife($0)
            guard try await life.needsCreation() else { return true }
            guard mayCreate else { throw ClientFailure("the cluster has no such bucket") }
            if options.isDryRun { return false }
            try await life.create()
            for setting in settings {
                try await BucketConfiguration.set(setting.name, to: setting.value, in: $0)
            }
            note("created")
            return true
        }
    }
}
