import Bytes
import Platform
import ReplicaControl

/// Uploads files, splitting a large one into chunks and a manifest file that lists the chunks.
package struct Uploader: Sendable {
    package let cluster: ClusterClient
    /// The placement options for assigning file ids.
    package let uploadOptions: UploadOptions
    /// The chunk size in bytes, above which a file is split; `nil` disables splitting.
    let chunkBytes: UInt64?
    /// Counts the bytes that are stored.
    package let progress: any ProgressMeter
    /// Whether a file must be stored byte for byte, even by a server that rotates pictures.
    var isExact = false
    private let orphans: Orphans

    /// The maximum number of concurrent chunk uploads per file.
    static let parallelChunks = 4
    /// How often a file or chunk is tried at once, before its upload begins to wait.
    package static let attempts = 3

    package init(
        cluster: ClusterClient, uploadOptions: UploadOptions, chunkBytes: UInt64?,
        progress: any ProgressMeter
    ) {
        self.cluster = cluster
        self.uploadOptions = uploadOptions
        self.chunkBytes = chunkBytes
        self.progress = progress
        orphans = Orphans(cluster)
    }

    /// Deletes what failed attempts may have stored; call it after the last upload.
    package func cleanUp() async { await orphans.deleteDoubtful() }

    /// Deletes a stored file whose id nobody has been told.
    func discard(_ result: UploadResult) async { await orphans.delete(chunks: [result.fid]) }

    /// Stores a file or pipe from the command line, under the assigned id if possible.
    package func store(argument path: String, as name: String?, at assignment: Assignment) async
        -> UploadResult
    {
        await store(path, as: name, at: assignment)
    }

    /// Stores a regular file from a directory upload, under a newly assigned id.
    package func store(file path: String) async -> UploadResult {
        await store(path, as: nil, at: nil)
    }

    private func store(_ path: String, as name: String?, at assignment: Assignment?) async
        -> UploadResult
    {
        var result = UploadResult(fileName: name ?? ChunkReader.name(of: path))
        do throws(ClusterError) {
            var source = try await ChunkReader(
                path, chunkBytes: chunkBytes, takesPipes: assignment != nil,
                patience: cluster.patience)
            source.name = result.fileName
            // Reading a pipe can take so long that the assignment is stale, so request a new one.
            let first = source.isPipe ? nil : assignment
            let head = try await source.next() ?? .bytes(ByteBuffer())
            let stored: Assignment
            if let second = try await source.next() {
                stored = try await storeChunked(&source, read: [head, second], at: first)
            } else {
                stored = try await store(
                    UploadBody(head, name: source.name, isExact: isExact),
                    "uploading \(source.path)",
                    "ts=\(source.modified)", source.offset, first)
                progress.advance(source.offset)
            }
            // Ctrl-C also ends the writer of a pipe, which looks like the end of the data.
            if source.isPipe, cluster.patience.isStopped {
                await orphans.delete(chunks: [stored.fid])
                throw .interrupted
            }
            result.fid = stored.fid
            result.url = "\(address(stored))/\(stored.fid)"
            result.size = source.offset
        } catch {
            result.error = error.description
            result.failure = error
        }
        return result
    }

    private func address(_ assignment: Assignment) -> String {
        cluster.usesPublicURL ? assignment.publicURL : assignment.url
    }

    // MARK: Single uploads

    /// Uploads a body, and retries with a new file id, which may be on another server.
    ///
    /// `what` describes the upload for error messages, `size` is the size that the server must
    /// report, and `first` is the assignment to try first.
    private func store(
        _ body: UploadBody, _ what: String, _ query: String, _ size: UInt64,
        _ first: Assignment?, isManifest: Bool = false
    ) async throws(ClusterError) -> Assignment {
        // A write token in `first` may have expired by now, so use `first` only if it has no token.
        var assignment = first?.token == nil ? first : nil
        var wait = Patience.Wait(for: "a volume server", cluster)
        for attempt in 1... {
            guard !cluster.patience.isStopped else { throw .interrupted }
            let target: Assignment
            if let given = assignment {
                target = given
            } else {
                target = try await cluster.assign(uploadOptions)
            }
            do throws(ClusterError) {
                try await send(body, what, query, size, to: target)
                return target
            } catch {
                guard error.isRetryable else { throw error }
                // Deleting a manifest would delete the chunks that the next attempt lists.
                if error.mayHaveEffect, !isManifest { orphans.noteDoubtful(target.fid) }
                if attempt >= Uploader.attempts { try await wait.pause(after: error) }
                assignment = nil
            }
        }
        preconditionFailure("the loop ends by returning or throwing")
    }

    /// Makes one attempt to upload a body, and checks the size that the server has stored.
    private func send(
        _ body: UploadBody, _ what: String, _ query: String, _ size: UInt64,
        to assignment: Assignment
    ) async throws(ClusterError) {
        struct Reply: Decodable { var size: UInt64? }
        let server = address(assignment)
        let suffix = query.isEmpty ? "" : "?\(query)"
        var request = ClusterRequest(server, "/\(assignment.fid)\(suffix)", method: "POST")
        request.authorize(assignment.token)
        request.body = body
        let response = try await cluster.ask(what, request)
        switch response.status {
        case 201, 200:
            let found = response.decoded(Reply.self)?.size ?? 0
            // With -images.fix.orientation, the server re-encodes a JPEG, which changes its size.
            guard found == size || (found > 0 && body.isJPEG) else {
                throw .malformed(
                    what: what, address: server,
                    why: "\(found) bytes were stored as \(assignment.fid), expected \(size)")
            }
        case 204: break
        default:
            throw .refused(
                what: what, address: server, status: response.status, text: response.errorMessage)
        }
    }

    // MARK: Chunks

    private struct Chunk: Sendable {
        var fid: String
        var offset: UInt64
        var size: UInt64
    }

    /// Uploads a file's chunks and then its manifest; after a failure, it deletes the chunks.
    ///
    /// `read` has the chunks that were already read from `file`.
    private func storeChunked(
        _ file: inout ChunkReader, read: [UploadBody.Content], at first: Assignment?
    ) async throws(ClusterError) -> Assignment {
        let (chunks, failure) = await storeChunks(&file, read: read)
        do throws(ClusterError) {
            if let failure { throw failure }
            if let oldest = chunks.first { try await requireUnexpired(oldest, of: file.path) }
            let manifest = ByteBuffer(bytes: Uploader.manifest(of: file, chunks))
            let body = UploadBody(
                .bytes(manifest), name: file.name, mime: "application/json")
            return try await store(
                body, "uploading the manifest of \(file.path)", "cm=true&ts=\(file.modified)",
                UInt64(manifest.readableBytes), first, isManifest: true)
        } catch {
            await orphans.delete(chunks: chunks.map(\.fid))
            throw error
        }
    }

    /// Throws if the upload has taken longer than its TTL, which may come from the collection's rule.
    private func requireUnexpired(_ chunk: Chunk, of path: String) async throws(ClusterError) {
        do {
            _ = try await cluster.head(chunk.fid)
        } catch {
            // Other errors prove nothing, and an uploader need not be allowed to read.
            guard case .refused(_, _, 404, _) = error else { return }
            throw .local(
                path: path,
                why: "its first chunk expired or was deleted during the upload; use a longer TTL")
        }
    }

    /// Uploads the chunks in `read`, then the rest of `file`, and stops at the first failure.
    private func storeChunks(
        _ file: inout ChunkReader, read: [UploadBody.Content]
    ) async -> (chunks: [Chunk], failure: ClusterError?) {
        await withTaskGroup(of: Result<Chunk, ClusterError>.self) { group in
            var waiting = read
            var chunks = [Chunk]()
            var offset = UInt64(0)
            var started = 0
            var running = 0
            var failure: ClusterError?
            var hasEnded = false
            while true {
                if failure == nil, !hasEnded, running < file.parallelChunks(Uploader.parallelChunks)
                {
                    var next = waiting.isEmpty ? nil : waiting.removeFirst()
                    do throws(ClusterError) {
                        if next == nil { next = try await file.next() }
                    } catch {
                        failure = error
                    }
                    hasEnded = next == nil
                    guard let content = next else { continue }
                    started += 1
                    running += 1
                    let name = "\(file.name)-\(started)"
                    let path = file.path
                    let start = offset
                    group.addTask { await storeChunk(content, at: start, name, of: path) }
                    offset += UInt64(content.count)
                    continue
                }
                guard let result = await group.next() else { break }
                running -= 1
                switch result {
                case .success(let chunk): chunks.append(chunk)
                case .failure(let error): failure = failure ?? error
                }
            }
            return (chunks.sorted { $0.offset < $1.offset }, failure)
        }
    }

    private func storeChunk(
        _ content: UploadBody.Content, at offset: UInt64, _ name: String, of path: String
    ) async -> Result<Chunk, ClusterError> {
        let size = UInt64(content.count)
        let body = UploadBody(content, name: name, mime: "application/octet-stream")
        let what = "uploading bytes \(offset) to \(offset + size) of \(path)"
        do throws(ClusterError) {
            let assignment = try await store(body, what, "", size, nil)
            progress.advance(size)
            return .success(Chunk(fid: assignment.fid, offset: offset, size: size))
        } catch {
            return .failure(error)
        }
    }

    /// Returns the JSON of a manifest, in SeaweedFS's format.
    private static func manifest(of file: ChunkReader, _ chunks: [Chunk]) -> [UInt8] {
        var json = JSONWriter()
        json.object {
            $0.field("name", PathText.shown(file.name))
            $0.field("size", file.offset)
            $0.key("chunks")
            $0.array { list in
                for chunk in chunks {
                    list.object {
                        $0.field("fid", chunk.fid)
                        $0.field("offset", chunk.offset)
                        $0.field("size", chunk.size)
                    }
                }
            }
        }
        return json.bytes
    }
}
