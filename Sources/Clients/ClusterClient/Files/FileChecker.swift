package import HTTPClient
package import Model
import Locks

/// Decides whether a file is stored: it and all of its chunks exist, and none is known to be
/// damaged.
///
/// No content is transferred, because a server refuses the HEAD of a file that it knows to be damaged.
package final class FileChecker: Sendable {
    /// The part of a chunk manifest's JSON that the check needs.
    private struct Manifest: Decodable {
        struct Item: Decodable {
            var fid: String?
            var offset, size: UInt64?
        }

        var chunks: [Item]?
    }

    private struct Chunk: Sendable {
        let id: FileID
        let size: UInt64
        /// The offset in the whole file at which the chunk ends.
        let end: UInt64
    }

    /// The number of chunks of one file that are checked at a time.
    private static let parallelChunks = 4
    /// How long a volume is not asked again after a timeout.
    private static let timeoutPause = Duration.seconds(60)

    private let reader: FileReader
    private let patience: Patience
    /// The volumes whose requests have timed out; their further files fail at once, instead of each
    /// waiting as long.
    private let timedOut = Mutex<[VolumeID: (error: ClusterError, end: ContinuousClock.Instant)]>(
        [:])

    package init(_ cluster: ClusterClient) {
        reader = FileReader(cluster)
        patience = cluster.patience
    }

    /// Returns the headers of a stored file, or throws.
    ///
    /// An error that ``ClusterError/provesLoss`` means that the file is not stored. After any
    /// other, that is unknown.
    package func check(_ fid: String) async throws(ClusterError) -> ResponseHead {
        let found: ResponseHead
        do {
            found = try await head(fid)
        } catch {
            // A server may read the first chunk to find the content type. If that fails, the
            // response to a HEAD has no body that could name the chunk, so the chunks are checked
            // here.
            if error.status == 500, let fault = await chunkFault(of: fid), case .incomplete = fault
            {
                throw fault
            }
            throw error
        }
        if FileDetails(found).isChunked, let fault = await chunkFault(of: fid) { throw fault }
        return found
    }

    /// Returns the size and the chunks of a chunked file, or `nil` if its data is not a manifest.
    package func chunks(of fid: String) async throws(ClusterError) -> (size: UInt64, ids: [FileID])?
    {
        try await manifest(fid).map { ($0.map(\.end).max() ?? 0, $0.map(\.id)) }
    }

    /// Returns why a manifest's chunks are not known to be stored, or `nil` if they all are.
    ///
    /// A chunk is not read if `isKnownStored` returns `true` for its id and size.
    package func chunkFault(
        of fid: String,
        isKnownStored: @escaping @Sendable (FileID, UInt64) async -> Bool = { _, _ in false }
    ) async -> ClusterError? {
        let chunks: [Chunk]
        do {
            chunks = try await manifest(fid) ?? []
        } catch {
            return error
        }
        var worst: ClusterError?
        var checked = 0
        func mayGoOn() -> Bool { worst?.provesLoss != true && !patience.isStopped }
        await Window.run(chunks, width: Self.parallelChunks, while: mayGoOn) {
            chunk -> ClusterError? in
            guard await !isKnownStored(chunk.id, chunk.size) else { return nil }
            return await self.fault(of: chunk, in: fid)
        } deliver: { fault in
            checked += 1
            // The first fault counts, unless a later one proves a loss.
            if worst == nil || (fault?.provesLoss == true && worst?.provesLoss == false) {
                worst = fault
            }
        }
        return worst ?? (checked < chunks.count ? .interrupted : nil)
    }

    private func fault(of chunk: Chunk, in fid: String) async -> ClusterError? {
        let problem: String
        do {
            let found = FileDetails(try await head(chunk.id.description))
            guard found.size < chunk.size || found.isChunked else { return nil }
            problem = "has been overwritten"
        } catch {
            guard error.provesLoss else { return error }
            problem = error.status == 404 ? "is missing" : "is damaged"
        }
        return .incomplete(fid: fid, why: "its chunk \(chunk.id) \(problem)")
    }

    /// Returns the chunks that hold a file's bytes, or `nil` if it is served as an ordinary file.
    private func manifest(_ fid: String) async throws(ClusterError) -> [Chunk]? {
        guard let manifest = try await reader.manifest(fid).decoded(Manifest.self) else {
            // A client can flag any data as a manifest, and the server then serves it as an
            // ordinary file.
            guard FileDetails(try await head(fid)).isChunked else { return nil }
            throw .local(path: fid, why: "its manifest cannot be parsed")
        }
        var chunks: [Chunk] = []
        for item in manifest.chunks ?? [] {
            guard let size = item.size, size > 0 else { continue }
            guard let id = try? FileID(item.fid ?? "") else {
                throw .incomplete(fid: fid, why: "its manifest has an invalid file id")
            }
            chunks.append(Chunk(id: id, size: size, end: (item.offset ?? 0) &+ size))
        }
        return chunks
    }

    /// Returns the headers of a file, whatever the state of its chunks.
    func head(_ fid: String) async throws(ClusterError) -> ResponseHead {
        guard patience.hasRunOut, let volume = (try? FileID(fid))?.volume else {
            return try await reader.head(fid).head
        }
        let began = ContinuousClock.now
        if let pause = timedOut.withLock({ $0[volume] }), began < pause.end { throw pause.error }
        do {
            return try await reader.head(fid).head
        } catch {
            if error.isPassing, .now - began >= Patience.quietTime {
                timedOut.withLock { $0[volume] = (error, .now + Self.timeoutPause) }
            }
            throw error
        }
    }
}
