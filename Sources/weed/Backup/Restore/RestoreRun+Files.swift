internal import ClusterClient
internal import Model
internal import Needles
internal import Volume

/// Restoring single files.
extension RestoreRun {
    /// Manifests within manifests that are followed.
    private static let depthLimit = 8
    /// Volumes that are kept open.
    private static let openLimit = 64

    /// Restores files by their ids.
    ///
    /// The chunks of a manifest come first, so that no reader finds it without them.
    func restore(_ ids: [FileID], _ outcomes: Outcomes) async throws {
        try await reserveIDs()
        var open: [VolumeID: VerifiedVolume] = [:]
        for id in ids.sorted(by: { $0.volume < $1.volume }) {
            do {
                let isRestored = try await restore(id, depth: 0, &open)
                outcomes.done(id.volume, "\(id) " + (isRestored ? "restored" : "is there already"))
            } catch {
                outcomes.failed(id.volume, CommandFailure("\(id): \(error)"))
            }
        }
    }

    /// Whether anything had to be written.
    private func restore(
        _ id: FileID, depth: Int, _ open: inout [VolumeID: VerifiedVolume]
    ) async throws -> Bool {
        let volume = try await self.open(id.volume, &open)
        let (file, needle) = try find(id, in: volume)
        var hasWritten = false
        func restoreChunks() async throws {
            let chunks = try needle.chunks()
            guard chunks.isEmpty || depth < RestoreRun.depthLimit else {
                throw CommandFailure("its manifests are nested too deeply")
            }
            for chunk in chunks.sorted(by: { $0.volume < $1.volume }) {
                do {
                    if try await restore(chunk, depth: depth + 1, &open) { hasWritten = true }
                } catch {
                    throw CommandFailure("chunk \(chunk): \(error)")
                }
            }
        }
        var row = try await cluster.client.catalogVolume(id.volume)
        if row?.hasMembers != true {
            // its servers may have gone since it was opened
            _ = try await prepare(volume)
            // with the file in it: the leader deletes an empty replica of a deleted volume
            try await install(
                [volume.image.superBlock, file.range], of: volume)
            row = try await cluster.client.requireVolume(id.volume)
            hasWritten = true
        }
        guard let row else { throw CommandFailure("no member is connected") }
        switch try await restorer(of: volume, row, options).restore(file, prepare: restoreChunks) {
        case .restored where volume.mayBeOutdated(file):
            throw CommandFailure("the backup is damaged: what was put back may be an older version")
        case .restored: return true
        case .damaged:
            throw CommandFailure(
                "the backup is damaged and may have an older version than the cluster")
        case .same:
            try await restoreChunks()
            return hasWritten
        case .changed:
            throw CommandFailure(
                options.overwrites
                    ? "its key belongs to another file"
                    : "it was changed since the backup, or is damaged: pass -overwrite to replace it"
            )
        case .failed(let text): throw CommandFailure(text)
        case .missing, .expired: throw CommandFailure("its TTL has run out")
        }
    }

    private func open(
        _ id: VolumeID, _ open: inout [VolumeID: VerifiedVolume]
    ) async throws -> VerifiedVolume {
        if let volume = open[id] { return volume }
        if open.count >= RestoreRun.openLimit { open = [:] }
        let volume = try reader.open(reader.backup(of: id))
        _ = try await prepare(volume)
        open[id] = volume
        return volume
    }

    private func find(
        _ id: FileID, in volume: VerifiedVolume
    ) throws -> (VolumeImage.File, StoredNeedle) {
        let generation = "generation \(volume.backup.generation)"
        let file = try volume.image.file(id.key)
        guard let file, file.needle?.cookie ?? id.cookie == id.cookie else {
            throw CommandFailure(
                "\(generation) does not have it; choose another with -generation"
                    + (volume.problem.map { "; \($0)" } ?? ""))
        }
        guard let needle = file.needle else {
            throw CommandFailure("it is damaged in \(generation); choose another with -generation")
        }
        guard !file.isExpired else { throw CommandFailure("its TTL has run out") }
        return (file, needle)
    }
}
