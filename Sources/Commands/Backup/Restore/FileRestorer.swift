import ClusterClient
import Model
import Needles

/// Compares backed-up files with a volume's replicas, and restores them as the options allow.
struct FileRestorer: Sendable {
    enum Outcome: Sendable, Hashable {
        case same, restored
        /// The cluster lacks the file. It is `deleted` if a replica still records its deletion.
        case missing, deleted
        /// A replica has another intact version, which is `older` if its modification time is.
        case changed, older
        /// A replica cannot read the file, and none has another version.
        case unreadable
        /// No replica can read the file, and the backup lacks it.
        case unrestorable
        /// The cluster has another file, with another cookie, under the same key.
        case keyInUse
        /// The backup has no usable version of the file.
        case expired, damaged
        case failed(String)
    }

    /// The number of files processed concurrently, and the number of keys per page.
    private static let parallel = 32
    private static let page = 4096

    let target: any RestoreTarget
    let volume: VerifiedVolume
    let members: [PeerAddress]
    /// The TTL that the volume gives to files without their own.
    let volumeTTL: TimeToLive
    var options: RestoreOptions
    let console: any Console

    /// Processes all files, and throws after the first page with a failure.
    func restoreAll() async throws -> Differences {
        var differences = Differences()
        var missing: [FileID] = []
        func note(_ id: FileID, _ outcome: Outcome) {
            if outcome == .missing { missing.append(id) } else { differences.add(id, outcome) }
        }
        // The deletes are read after the comparison, so that they include those made during it.
        func takeUndeleted() async throws -> [FileID] {
            guard !missing.isEmpty else { return [] }
            defer { missing = [] }
            let deleted = try await deletedKeys()
            for id in missing where deleted.contains(id.key) { differences.add(id, .deleted) }
            return missing.filter { !deleted.contains($0.key) }
        }
        try await processAll(note)
        if options.addsLost {
            var adding = self
            adding.options.addsMissing = true
            let keys = try await takeUndeleted().map(\.key)
            for batch in keys.batches(of: FileRestorer.page) {
                try await adding.process(Array(batch), note)
            }
        }
        for id in try await takeUndeleted() { differences.add(id, .missing) }
        if options.replacesDamaged {
            for id in try await unrestorableFiles() { differences.add(id, .unrestorable) }
        }
        return differences
    }

    /// Returns the keys whose deletion any replica still records.
    func deletedKeys() async throws -> Set<NeedleKey> {
        try await indexedKeys { _, isDeleted in isDeleted }
    }

    /// Returns the keys whose last entry in the index of any replica is wanted.
    private func indexedKeys(where isWanted: (NeedleKey, _ isDeleted: Bool) -> Bool) async throws
        -> Set<NeedleKey>
    {
        var all: Set<NeedleKey> = []
        for node in members {
            var keys: Set<NeedleKey> = []
            try await target.readIndex(of: volume.backup.name, on: node) { key, isDeleted in
                if isWanted(key, isDeleted) { keys.insert(key) } else { keys.remove(key) }
            }
            all.formUnion(keys)
        }
        return all
    }

    /// Reads the files that the backup lacks, and returns those that no replica can read.
    private func unrestorableFiles() async throws -> [FileID] {
        let later = try await indexedKeys { key, isDeleted in
            !isDeleted && (try? volume.image.keys(from: key, limit: 1))?.keys != [key]
        }
        var ids: [FileID] = []
        await Window.inOrder(later.sorted(), width: FileRestorer.parallel) { key in
            let isLost = await isUnreadable(key)
            return (key, isLost)
        } deliver: { (key: NeedleKey, isLost: Bool) in
            if isLost { ids.append(FileID(volume: volume.backup.volume, key: key, cookie: 0)) }
        }
        return ids
    }

    private func isUnreadable(_ key: NeedleKey) async -> Bool {
        var isDamaged = false
        for node in members {
            switch await target.stat(key, in: volume.backup.name, on: node).file {
            case .there: return false
            case .unreadable: isDamaged = true
            case .missing, .unreachable: break
            }
        }
        return isDamaged
    }

    /// Returns whether the replicas have every usable file exactly as the backup has it.
    func hasAllFiles() async throws -> Bool {
        var hasAll = true
        try await processAll { _, outcome in
            if ![.same, .expired, .damaged].contains(outcome) { hasAll = false }
        }
        return hasAll
    }

    private func processAll(_ note: (FileID, Outcome) -> Void) async throws {
        let bar = console.meter(
            "comparing volume \(volume.backup.volume)", total: volume.image.fileCount,
            unit: .items("files"))
        defer { bar.finish() }
        var next = NeedleKey?(0)
        while let first = next {
            let page = try volume.image.keys(from: first, limit: FileRestorer.page)
            try await process(page.keys) { id, outcome in
                bar.advance(1)
                note(id, outcome)
            }
            next = page.next
        }
    }

    private func process(_ keys: [NeedleKey], _ note: (FileID, Outcome) -> Void) async throws {
        var failure: String?
        await Window.inOrder(keys, width: FileRestorer.parallel) { key in
            await restore(key)
        } deliver: { id, outcome in
            if case .failed(let text) = outcome { return failure = failure ?? "\(id): \(text)" }
            note(id, outcome)
        }
        if let failure { throw ClientFailure(failure) }
    }

    private func restore(_ key: NeedleKey) async -> (FileID, Outcome) {
        var id = FileID(volume: volume.backup.volume, key: key, cookie: 0)
        do {
            guard let file = try volume.image.file(key) else { return (id, .damaged) }
            id.cookie = file.needle?.cookie ?? 0
            let outcome = await restore(file)
            return (id, outcome)
        } catch {
            return (id, .failed("\(error)"))
        }
    }

    /// Compares one file with the cluster, and restores it if it differs and the options allow
    /// that.
    ///
    /// `prepare` is called just before the file is written.
    func restore(
        _ file: VolumeImage.File, prepare: () async throws -> Void = {}
    ) async -> Outcome {
        guard let needle = file.needle else { return .damaged }
        guard !file.isExpired else { return .expired }
        do {
            let differing = try await differences(from: needle)
            guard let node = differing.first?.node else { return .same }
            guard !file.isExpired else { return .expired }
            let isMissing = differing.allSatisfy { $0.status.file == .missing }
            // If damage to the backup may have destroyed a newer version of the file, do not
            // overwrite the cluster's version.
            guard isMissing || !volume.mayBeOutdated(file) else { return .damaged }
            let found = outcome(of: differing.map(\.status), needle)
            guard options.writes(over: found) else { return found }
            try await prepare()
            if options.isDryRun { return .restored }
            let old: Replaceable =
                if options.overwrites { .anything } else if isMissing {
                    .absence
                } else if found == .missing { .absenceOrDamage } else { .damage }
            guard try await send(file, to: node, replacing: old) else {
                return options.overwrites ? .keyInUse : .changed
            }
            let remaining = try await differences(from: needle)
            guard let other = remaining.first else { return .restored }
            // A client may have changed or deleted the file as soon as it was back.
            let after = outcome(of: remaining.map(\.status), needle)
            guard after == .unreadable else { return after }
            return .failed("it was written, but \(other.node.http) does not return it")
        } catch {
            return .failed("\(error)")
        }
    }

    /// Classifies a file by the replicas on which it differs from `needle`.
    private func outcome(of statuses: [FileStatus], _ needle: StoredNeedle) -> Outcome {
        var times: [UInt64] = []
        for status in statuses {
            guard case .there(let cookie, _, _) = status.file else { continue }
            guard cookie == needle.cookie else { return .keyInUse }
            times.append(status.modified)
        }
        guard let newest = times.max() else {
            return statuses.contains { $0.file == .missing } ? .missing : .unreadable
        }
        return newest > 0 && newest < (needle.lastModified ?? 0) ? .older : .changed
    }

    /// Returns the replicas whose file differs from `needle`; each server verifies the file's data.
    private func differences(
        from needle: StoredNeedle
    ) async throws -> [(node: PeerAddress, status: FileStatus)] {
        var statuses: [(node: PeerAddress, status: FileStatus)] = []
        for node in members {
            let status = await target.stat(needle.id, in: volume.backup.name, on: node)
            if case .unreachable(let text) = status.file { throw ClientFailure(text) }
            statuses.append((node, status))
        }
        // In-sync replicas may store different modification times for a file, so the backup's time
        // needs to match only one replica.
        let modified = needle.length == 0 ? 0 : needle.lastModified ?? 0
        let isSameAge = modified == 0 || statuses.contains { $0.status.modified == modified }
        return statuses.filter { !isSameAge || !matches(needle, $0.status) }
    }

    /// Returns whether a server's file has the same content and metadata as `needle`.
    private func matches(_ needle: StoredNeedle, _ status: FileStatus) -> Bool {
        let own = FoundFile.there(
            cookie: needle.cookie, checksum: needle.checksum,
            size: needle.length == 0 ? 0 : needle.recordSize)
        guard status.file == own, case .there(_, _, let size) = status.file else { return false }
        guard needle.length > 0 else { return true }
        let ttls = needle.ttl.isNone ? [.none, volumeTTL] : [needle.ttl]
        guard ttls.contains(where: { $0.seconds == status.ttl.seconds }) else { return false }
        if let digest = status.metadataDigest { return digest == needle.metadataDigest }
        // SeaweedFS sends no hash of the metadata. Compare record sizes instead, unless the
        // server may have added a modification time or a TTL.
        return size == needle.recordSize || needle.lastModified == nil || needle.ttl != status.ttl
    }

    /// Writes the file, or returns `false` if a client has changed it in the meantime.
    private func send(_ file: VolumeImage.File, to node: PeerAddress, replacing old: Replaceable)
        async throws
        -> Bool
    {
        try await target.write(
            { [image = volume.image] in try await image.send([file.range], $0) },
            version: volume.image.version, to: volume.backup.volume, on: node,
            replacing: old)
    }
}
