import Replication
import Bytes
import HTTPClient
import Log
package import Model
package import Needles
import Platform

/// Why the chunks of a large file could not be deleted.
///
/// Each chunk is stored as a file of its own, and a manifest lists their file ids.
package enum ChunkDeletionError: Error, Sendable, Equatable, CustomStringConvertible {
    case manifest(String)
    case chunk(String)
    /// The manifest is deleted, but some of its chunks are not.
    case orphaned(FileID, reason: String)

    package var description: String {
        switch self {
        case .manifest(let text): "Load chunks manifest error: \(text)"
        case .chunk(let text): "Delete chunks error: \(text)"
        case .orphaned(let id, let reason):
            "\(reason); \(id) is deleted, but some chunks remain: to free their space, undelete it "
                + "and delete it again"
        }
    }
}

/// Deletes chunks on whichever server holds them.
protocol ChunkDeleter: Sendable {
    /// Deletes a chunk, and succeeds if it is already gone.
    func delete(_ chunk: FileID) async throws(ChunkDeletionError)
}

/// Deletes local and remote chunks through the write path.
struct WritePathChunkDeleter: ChunkDeleter {
    let path: WritePath

    func delete(_ chunk: FileID) async throws(ChunkDeletionError) {
        switch await path.submit(Mutation(.delete, chunk)) {
        case .success: return
        case .failure(.local(.noVolume)):
            // A master has confirmed that the volume is gone, and the chunk with it.
            if path.forwarder.hasMaster { return }
            throw .chunk("chunk \(chunk): volume \(chunk.volume) is not on this server")
        case .failure(let error): throw .chunk("chunk \(chunk): \(error)")
        }
    }
}

/// Deletes the chunks that a manifest names.
enum ManifestDeletion {
    /// The maximum number of concurrent deletes.
    static let width = 16

    /// Deletes every chunk, and returns the total file size, or `nil` if the needle is not a
    /// manifest.
    static func run(
        _ needle: StoredNeedle, pool: WorkerPool, chunks resolver: some ChunkDeleter
    ) async -> Result<UInt64?, ChunkDeletionError> {
        do {
            guard let parsed = try await pool.run({ try needle.listedChunks() }) else {
                return .success(nil)
            }
            try await delete(parsed.chunks, resolver)
            return .success(parsed.size)
        } catch let error as ChunkDeletionError {
            return .failure(error)
        } catch {
            return .failure(.manifest("\(error)"))
        }
    }

    static func delete(_ ids: [FileID], _ resolver: some ChunkDeleter) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (index, id) in ids.enumerated() {
                if index >= width { try await group.next() }
                group.addTask { try await resolver.delete(id) }
            }
            try await group.waitForAll()
        }
    }
}

extension WritePath {
    /// Deletes the chunks that only an overwritten manifest had, and then calls `completion` on any thread.
    ///
    /// The upload has succeeded, so a chunk that cannot be deleted is only logged, and a slow
    /// volume delays `completion` by no more than two seconds.
    func deleteChunks(
        of replaced: ReplacedManifest, then completion: @escaping @Sendable () -> Void
    ) {
        let deletion = Task {
            let id = replaced.id
            let unused: [FileID]
            do {
                unused = try await directories.readers(of: id.volume).run {
                    try replaced.unusedChunks()
                }
            } catch {
                return logger.warning("overwritten file \(id) may have left chunks: \(error)")
            }
            for (volume, chunks) in Dictionary(grouping: unused, by: \.volume) {
                do {
                    try await ManifestDeletion.delete(chunks, WritePathChunkDeleter(path: self))
                } catch {
                    logger.warning(
                        "overwritten file \(id) has left up to \(chunks.count) unused chunks in "
                            + "volume \(volume): \(error)")
                }
            }
        }
        Task {
            // The limit cancels only the task that waits, so the deletion continues.
            _ = await Task { await deletion.value }.value(within: .seconds(2))
            completion()
        }
    }

    /// Deletes the chunks of a manifest in SeaweedFS's shards, and returns the size of its file.
    package func deleteChunks(ofUnconverted manifest: StoredNeedle) async throws -> UInt64? {
        try await ManifestDeletion.run(
            manifest, pool: unconverted.pool, chunks: WritePathChunkDeleter(path: self)
        ).get()
    }
}
