internal import ClusterClient
internal import Model
internal import Needles

/// Compares backed-up files with a volume's replicas, and restores them as the options allow.
struct FileRestorer: Sendable {
    enum Outcome: Sendable, Hashable {
        case same, restored
        /// The file is absent from the cluster (`missing`) or differs from the backup (`changed`),
        /// and was not restored.
        case missing, changed
        /// The cluster has another file, with another cookie, under the same key.
        case keyInUse
        /// The backup has no usable version of the file.
        case expired, damaged
        case failed(String)
    }

    /// How many files had each outcome.
    struct Tally {
        var counts: [Outcome: Int] = [:]
        /// The first few file ids for each outcome other than `same`.
        var examples: [Outcome: [String]] = [:]

        subscript(outcome: Outcome) -> Int { counts[outcome] ?? 0 }

        /// Whether the cluster already had every usable file of the backup.
        var hadAllFiles: Bool {
            [.restored, .missing, .changed, .keyInUse].allSatisfy { self[$0] == 0 }
        }
    }

    /// The number of files processed concurrently, and the number of keys per page.
    private static let parallel = 32
    private static let page = 4096
    private static let examples = 10

    let target: any RestoreTarget
    let volume: VerifiedVolume
    let members: [PeerAddress]
    /// The TTL that the volume gives to files without their own.
    let volumeTTL: TimeToLive
    let options: RestoreOptions
    let console: any Console

    /// Processes all files page by page, and throws after the first page with a failure.
    func restoreAll() async throws -> Tally {
        let image = volume.image
        let bar = console.meter(
            "comparing volume \(volume.backup.volume)", total: image.fileCount,
            unit: .items("files"))
        defer { bar.finish() }
        var (tally, next) = (Tally(), NeedleKey?(0))
        while let first = next {
            let page = try image.keys(from: first, limit: FileRestorer.page)
            var failure: String?
            await OrderedWork.run(page.keys, parallel: FileRestorer.parallel) { key in
                await restore(key)
            } deliver: { id, outcome in
                bar.advance(1)
                if case .failed(let text) = outcome { return failure = failure ?? "\(id): \(text)" }
                tally.counts[outcome, default: 0] += 1
                if outcome != .same, tally[outcome] <= FileRestorer.examples {
                    tally.examples[outcome, default: []].append("\(id)")
                }
            }
            if let failure { throw ClientFailure(failure) }
            next = page.next
        }
        return tally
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
            let isMissing = differing.allSatisfy { $0.found == .missing }
            // If damage to the backup may have destroyed a newer version of the file, do not
            // overwrite the cluster's version.
            guard isMissing || !volume.mayBeOutdated(file) else { return .damaged }
            for case .there(let cookie, _, _) in differing.map(\.found)
            where cookie != needle.cookie {
                return .keyInUse
            }
            guard isMissing ? options.addsMissing : options.overwrites else {
                return isMissing ? .missing : .changed
            }
            try await prepare()
            if options.isDryRun { return .restored }
            guard try await send(file, to: node) else {
                return options.overwrites ? .keyInUse : .changed
            }
            guard let other = try await differences(from: needle).first else { return .restored }
            return .failed("it was written, but \(other.node.http) does not return it")
        } catch {
            return .failed("\(error)")
        }
    }

    /// Returns the replicas whose file differs from `needle`; each server verifies the file's data.
    private func differences(
        from needle: StoredNeedle
    ) async throws -> [(node: PeerAddress, found: FoundFile)] {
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
            .map { ($0.node, $0.status.file) }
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
        // Older servers send no hash of the metadata. Compare record sizes instead, unless the
        // server may have added a modification time or a TTL.
        return size == needle.recordSize || needle.lastModified == nil || needle.ttl != status.ttl
    }

    /// Writes the file, or returns `false` if a client has written it in the meantime.
    private func send(_ file: VolumeImage.File, to node: PeerAddress) async throws -> Bool {
        try await target.write(
            { [image = volume.image] in try await image.send([file.range], $0) },
            version: volume.image.version, to: volume.backup.volume, on: node,
            overwrites: options.overwrites)
    }
}
