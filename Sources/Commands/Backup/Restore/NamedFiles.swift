import AdminClient
import AdminDocuments
import ClusterClient
import Model
import Needles

/// Restores individual files by id.
///
/// A large file may be stored as chunks and a manifest that lists them. The manifest is written
/// last, so that clients do not find a file with missing chunks.
struct NamedFiles {
    /// The maximum nesting depth of chunk manifests.
    private static let depthLimit = 8
    /// The maximum number of volumes kept open.
    private static let openLimit = 64

    private let run: RestoreRun
    private var opened: [VolumeID: VolumeInstaller] = [:]

    init(run: RestoreRun) { self.run = run }

    /// Restores a file with its chunks, and returns whether anything had to be written.
    mutating func restore(_ id: FileID, depth: Int = 0) async throws -> Bool {
        let installer = try await open(id.volume)
        let volume = installer.volume
        let (file, needle) = try find(id, in: volume)
        var hasWritten = false
        func restoreChunks() async throws {
            let chunks = try needle.chunks()
            guard chunks.isEmpty || depth < NamedFiles.depthLimit else {
                throw ClientFailure("its manifests are nested too deeply")
            }
            for chunk in chunks.sorted(by: { $0.volume < $1.volume }) {
                do {
                    if try await restore(chunk, depth: depth + 1) { hasWritten = true }
                } catch {
                    throw ClientFailure("chunk \(chunk): \(error)")
                }
            }
        }
        var before = try await installer.inspect()
        if before?.hasMembers != true, needle.isChunkManifest {
            // If a chunk belongs to the manifest's volume, restoring it creates that volume.
            try await restoreChunks()
            before = try await installer.inspect()
        }
        if before?.hasMembers != true {
            // Create the volume with the file already in it, because the leader removes an empty
            // replica of a deleted volume.
            try await installer.install(.file(file))
            if run.options.isDryRun { return true }
            hasWritten = true
        } else if let before, before.awaitsReplicas, before.members[0].files == 1,
            await (try run.restorer(of: volume, before, RestoreOptions())).restore(file) == .same
        {
            // An interrupted restore created the volume for this file, so finish replicating it.
            try await installer.complete(before, as: before.info.replication)
        }
        let row = try await run.target.requireVolume(id.volume)
        let restorer = try run.restorer(of: volume, row, run.options)
        func command(_ flag: String) -> String {
            run.commands.restore("\(id)", from: volume.backup.generation, [flag])
        }
        switch await restorer.restore(file, prepare: restoreChunks) {
        case .restored where volume.mayBeOutdated(file):
            throw ClientFailure("the backup is damaged: what was put back may be an older version")
        case .restored: return true
        case .damaged, .unrestorable:
            throw ClientFailure(
                "the backup is damaged and may have an older version than the cluster")
        case .same:
            try await restoreChunks()
            return hasWritten
        case .keyInUse: throw ClientFailure("its key belongs to another file")
        case .changed, .older:
            throw ClientFailure(
                "it was changed since the backup: \(command("-overwrite")) discards the present "
                    + "version of this 1 file")
        case .unreadable:
            throw ClientFailure(
                "it is unreadable in the cluster: \(command("-damaged")) replaces it with the "
                    + "backup's version")
        case .missing, .deleted:
            throw ClientFailure("it is not in the cluster, so a client may have deleted it")
        case .failed(let text): throw ClientFailure(text)
        case .expired: throw ClientFailure("its TTL has run out")
        }
    }

    private mutating func open(_ id: VolumeID) async throws -> VolumeInstaller {
        if let installer = opened[id] { return installer }
        if opened.count >= NamedFiles.openLimit { opened = [:] }
        let installer = try await run.prepare(run.reader.open(run.reader.backup(of: id)))
        opened[id] = installer
        return installer
    }

    private func find(
        _ id: FileID, in volume: VerifiedVolume
    ) throws -> (VolumeImage.File, StoredNeedle) {
        let generation = "generation \(volume.backup.generation)"
        let advice = "choose another with -generation (`weed backup list` shows their dates)"
        let file = try volume.image.file(id.key)
        // Status names a damaged file with cookie 0 if the cookie was lost with its record.
        let storedCookie = file?.needle?.cookie
        guard let file, id.cookie == 0 || storedCookie == nil || storedCookie == id.cookie else {
            throw ClientFailure(
                "\(generation) does not have it; \(advice)"
                    + (volume.problem.map { "; \($0)" } ?? ""))
        }
        guard let needle = file.needle else {
            throw ClientFailure("it is damaged in \(generation); \(advice)")
        }
        guard !file.isExpired else { throw ClientFailure("its TTL has run out") }
        return (file, needle)
    }
}
