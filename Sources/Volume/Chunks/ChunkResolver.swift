import Replication
import Bytes
import Model
import Needles
import Platform

/// Why the chunks of a manifest could not be deleted.
enum ChunkDeletionError: Error, Sendable, Equatable, CustomStringConvertible {
    case manifest(String)
    case chunk(String)

    /// The message as clients know it.
    var description: String {
        switch self {
        case .manifest(let text): "Load chunks manifest error: \(text)"
        case .chunk(let text): "Delete chunks error: \(text)"
        }
    }
}

/// Deletes chunks wherever they are.
protocol ChunkResolver: Sendable {
    /// Deletes a chunk; one that is gone already counts as deleted.
    func delete(_ chunk: FileID) async throws(ChunkDeletionError)
}

/// Deletes chunks here and on other servers.
struct ChunksAnywhere: ChunkResolver {
    let path: WritePath

    func delete(_ chunk: FileID) async throws(ChunkDeletionError) {
        switch await path.submit(Mutation(.delete, chunk)) {
        case .success: return
        case .failure(.local(.noVolume)):
            let place = path.forwarder.hasMaster ? "on no server" : "not on this server"
            throw .chunk("chunk \(chunk): volume \(chunk.volume) is \(place)")
        case .failure(let error): throw .chunk("chunk \(chunk): \(error)")
        }
    }
}

/// Deletes the chunks that a manifest names.
enum ManifestDeletion {
    /// Chunks being deleted at a time.
    static let width = 16

    /// Deletes every chunk; returns the size that the manifest tells of the whole file, `nil` if it is none.
    static func run(
        _ needle: StoredNeedle, pool: WorkerPool, chunks resolver: some ChunkResolver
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

    private static func delete(_ ids: [FileID], _ resolver: some ChunkResolver) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for (index, id) in ids.enumerated() {
                if index >= width { try await group.next() }
                group.addTask { try await resolver.delete(id) }
            }
            try await group.waitForAll()
        }
    }
}
