import ClusterClient
import FoundationEssentials
import Log
import Model
import Needles
import Platform
import VolumeCopy
import WireMessages

/// One attempt to copy a volume's data into the backup directory, incrementally if possible.
struct VolumeCopier {
    /// The volume's settings, as a server that opens the backup directory should see them.
    let info: VolumeInfo
    let history: VolumeHistory
    let generation: Int
    /// The replicas that responded, in order of preference; never empty.
    let sources: [SourceReplica]
    let options: BackupOptions
    let commands: SuggestedCommands
    let console: any Console
    /// Called with the size of each piece received.
    let onProgress: @Sendable (Int) -> Void

    private var name: VolumeName { VolumeName(collection: info.collection, id: info.id) }

    /// Copies the volume, and calls `onSource` with the replica that is read.
    ///
    /// - Returns: The content, synced but not yet committed, and the kind of copy that was made.
    func run(
        onSource: (SourceReplica) -> Void
    ) async throws -> (content: VolumeBackup.Content, kind: String) {
        let gaps = sources.map(\.status.gapBytes).min() ?? 0
        let best = sources.filter { $0.status.gapBytes == gaps }
        let partial = PartialCopy.state(in: history)
        if let partial, partial.start == 0, let source = await first(of: best, at: partial.source) {
            onSource(source)
            let content = try await copyAll(from: source, keeping: partial.synced)
            return (content, "full, resumed")
        }
        if let base = try base(), !best[0].status.hasGapBytes || base.gapBytes == gaps,
            let source = await first(of: best, at: base.source)
        {
            onSource(source)
            guard source.status.datFileSize > base.source.length else {
                // Truncate the backup's data file to its recorded length, because a volume server
                // that was started on the backup directory may have appended to it.
                let file = try history.disk.open(history.path(of: base.file), .readWrite)
                if try file.length() > base.length { try file.truncate(to: base.length) }
                var content = base
                content.source = source.position(
                    length: base.source.length, anchor: Array(base.source.anchor))
                return (content, "unchanged")
            }
            if let content = try await extend(base, from: source, partial, at: base.source.length) {
                return (content, "incremental")
            }
        }
        try await refuseRollback()
        if let base = try base(), base.isWhole, gaps == 0, let objects = base.source.objects,
            let source = best.first(where: {
                $0.objects == objects && $0.status.objectsSize <= base.length
            })
        {
            onSource(source)
            return try await copyBeyondObjects(of: base, from: source, partial)
        }
        onSource(best[0])
        let content = try await copyAll(from: best[0], keeping: 0)
        return (content, "full")
    }

    /// Copies only what a replica has beyond the objects that `base` begins with too.
    private func copyBeyondObjects(
        of base: VolumeBackup.Content, from source: SourceReplica, _ partial: PartialCopy.State?
    ) async throws -> (content: VolumeBackup.Content, kind: String) {
        let size = source.status.objectsSize
        let path = history.path(of: base.file)
        // Appending gives this replica's files only if it overrides all that the other one had added.
        // It does not once it has vacuumed such a file away.
        if let keys = try? DetachedCopy.storedKeys(
            in: size..<base.length, of: path, volume: info.id, on: history.disk),
            let content = try await extend(base, from: source, partial, at: size, overriding: keys)
        {
            return (content, "incremental")
        }
        let content = try await copyAll(from: source, keeping: 0, reusing: (path, size))
        return (content, "full, with its objects from the last backup")
    }

    /// Throws if the only reachable replica was rolled back since the last backup, unless `-full`
    /// was given.
    ///
    /// Backups of the rolled-back replica would eventually displace the older generations that
    /// still have the lost files.
    private func refuseRollback() async throws {
        guard !options.isFull, sources.count == 1, let backup = try history.newest(),
            let last = backup.content?.source, let sign = try await sources[0].rollback(since: last)
        else { return }
        throw ClientFailure(
            "its data file on \(last.node) \(sign), so it may have lost changes. "
                + "\(commands.restore("\(info.id)", from: backup.generation)) only compares it with "
                + "the backup, and says how to put them back; skip that if the volume was copied back "
                + "from a mirror's other site. Then \(commands.fullBackup(of: info.id)) resumes its backups"
        )
    }

    private func first(
        of sources: [SourceReplica], at position: SourcePosition
    ) async -> SourceReplica? {
        for source in sources where (try? await source.continues(position)) == true {
            return source
        }
        return nil
    }

    /// Returns the content of the newest backup, if it can be the base of an incremental copy.
    private func base() throws -> VolumeBackup.Content? {
        guard !options.isFull, let newest = try history.newest(), let content = newest.content,
            newest.name == name, history.hasAll(of: content),
            (try? VolumeImage.ttl(of: history.path(of: content.file))) == info.ttl,
            // Do not extend a backup with damaged files if there are several replicas, or shards
            // that may have returned, because a full copy may find those files intact.
            content.damaged.isEmpty || (sources.count == 1 && !sources[0].status.isThin)
        else { return nil }
        return content
    }

    private func begin(
        from source: SourceReplica, at start: UInt64, synced: UInt64
    ) async throws -> (copy: DetachedCopy, transfer: any ReplicaTransfer) {
        let state = PartialCopy.State(source: try await source.end(), start: start, synced: synced)
        let partial = try PartialCopy(
            state, of: name, in: history, syncInterval: options.syncInterval)
        let transfer = source.cluster.transfer(
            from: source.node, to: partial, bytesPerSecond: options.bytesPerSecond,
            onProgress: onProgress)
        return (partial.copy, transfer)
    }

    /// Appends the source's new records to `base`, resuming the interrupted transfer `partial` if
    /// possible.
    ///
    /// Returns `nil` if the new records are damaged, or lack one of `keys`. The caller must then make
    /// a full copy, which can use the source's index to identify the damaged files.
    private func extend(
        _ base: VolumeBackup.Content, from source: SourceReplica, _ partial: PartialCopy.State?,
        at start: UInt64, overriding keys: Set<NeedleKey> = []
    ) async throws -> VolumeBackup.Content? {
        var uncovered = keys
        var synced = start
        if let partial, partial.start == start, try await source.continues(partial.source) {
            synced = partial.synced
        }
        let (copy, transfer) = try await begin(from: source, at: start, synced: synced)
        let end = try await transfer.fetchData(source.status, from: copy.end()).length
        var damaged = Dictionary(base.damaged.map { ((try? FileID($0))?.key, $0) }) { one, _ in one
        }
        let isSound = try copy.isSelfContained(version: source.status.version) { key in
            if !damaged.isEmpty { damaged[key] = nil }
            if !uncovered.isEmpty { uncovered.remove(key) }
        }
        guard isSound, uncovered.isEmpty, try copy.end() == end else { return nil }
        var content = base
        let path = history.path(of: base.file)
        try copy.append(to: path, at: base.length)
        content.length += end - start
        content.checksum = try VolumeImage.checksum(
            of: path, base.length..<content.length, continuing: base.checksum)
        content.source = source.position(
            length: end, anchor: try copy.lastBytes(SourcePosition.anchorBytes))
        content.damaged = damaged.values.sorted()
        return content
    }

    private func copyAll(
        from source: SourceReplica, keeping synced: UInt64,
        reusing prefix: (path: String, length: UInt64)? = nil
    ) async throws -> VolumeBackup.Content {
        let (copy, transfer) = try await begin(from: source, at: 0, synced: synced)
        if let prefix { try copy.write(first: prefix.length, of: prefix.path) }
        let data = try await transfer.fetchData(source.status, from: copy.end())
        var end = data.length
        var origin = CopyOrigin?.none
        if try data.status.gapBytes > 0 || !copy.isSelfContained(version: data.status.version) {
            let indexed = try await transfer.fetchIndex(after: data)
            end = indexed.length
            origin = indexed.origin
        }
        guard try copy.end() == end else {
            throw ClientFailure(
                "expected \(end) bytes of data from \(source.node), found \(try copy.end())")
        }
        let position = source.position(
            length: end, anchor: try copy.lastBytes(SourcePosition.anchorBytes))
        if let origin {
            let damaged = try await transfer.heal(
                copy.check(origin), of: name, from: sources.map(\.node),
                logger: Logger(level: .info) { [console] in console.notice($0) })
            if !damaged.isEmpty { try takeFromBackup(damaged, into: copy) }
        }
        // A resumed run reuses its generation number. The random suffix keeps it from overwriting a
        // file that the interrupted run committed.
        let file = "\(generation)-\(String(UInt32.random(in: .min ... .max), radix: 16)).dat"
        let path = history.path(of: file)
        let loss = try copy.finish(at: path, replication: info.replication, ttl: info.ttl)
        let length = try history.disk.open(path, .read).length()
        return VolumeBackup.Content(
            file: file, length: length, checksum: try copy.checksum(),
            source: position, damaged: loss.damaged.map(\.description), gapBytes: loss.gapBytes)
    }

    /// Replaces damaged files with the same versions from the previous backup.
    private func takeFromBackup(_ damaged: Set<NeedleKey>, into copy: DetachedCopy) throws {
        guard let content = try history.newestWithContent()?.content,
            let image = try? VolumeImage(
                history.path(of: content.file), volume: info.id, length: content.length)
        else { return }
        for key in damaged.sorted() {
            guard let file = try image.file(key), let needle = file.needle,
                try copy.hadChecksum(needle.checksum, key),
                file.range.count <= Volume.rawRecordBytes
            else { continue }
            _ = try copy.replace(key, with: image.bytes(file.range))
        }
    }
}
