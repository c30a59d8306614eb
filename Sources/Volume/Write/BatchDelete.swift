import Replication
package import HTTPServer
import Model
import Needles
import Platform
import ReplicaControl

extension WriteHandler {
    /// The error for a manifest (a large file's chunk list): a batch delete would orphan the
    /// chunks.
    package static let manifestInBatch = "ChunkManifest: not allowed in batch delete mode."

    /// Handles `/delete?fid=…&fid=…`: deletes many files and reports a result for each.
    package func batchDelete(_ request: HTTPRequest, _ exchange: Exchange) {
        let ids = request.query.all("fid")
        let inputEnd = exchange.inputEnd
        Task {
            var json = JSONWriter(pretty: request.wantsPretty)
            var results: [BatchResult] = []
            for id in ids { results.append(await self.deleteOne(id, for: ChangeClient(inputEnd))) }
            json.array { json in
                for (fid, size, error) in results {
                    json.object {
                        $0.field("fid", fid)
                        $0.field("size", size)
                        if let error { $0.field("error", error) }
                    }
                }
            }
            let response = json
            exchange.hop {
                self.respond(exchange, to: request, 202, json: response)
            }
        }
    }

    /// The outcome for one file of a batch; `size` is 0 if there is an error.
    private typealias BatchResult = (fid: String, size: UInt64, error: String?)

    private func deleteOne(_ text: String, for client: ChangeClient) async -> BatchResult {
        let id: FileID
        do {
            id = try FileID(text)
        } catch {
            return (text, 0, error.description)
        }
        if let volume = store.volume(id.volume) {
            switch await path.awaitCurrent(id, in: volume) {
            case nil, .notMember?: break
            case let error?: return (text, 0, error.description)
            }
            // Refuse to delete a chunk manifest. An unreadable file does not count as one, so that
            // it can still be deleted.
            do {
                let isManifest = { @Sendable in try WriteHandler.manifest(id, volume) != nil }
                if try await directories.readers(of: id.volume).run(isManifest) {
                    return (text, 0, WriteHandler.manifestInBatch)
                }
            } catch {
                return (text, 0, "\(error)")
            }
        }
        let mutation = Mutation(.delete, id, of: client)
        let outcome: Mutation.Outcome
        do {
            let inShards = try await path.unconverted.delete(mutation) { _ in
                throw ChangeError.refused(WriteHandler.manifestInBatch)
            }
            outcome = if let inShards { inShards } else { await path.submit(mutation) }
        } catch {
            return (text, 0, "\(error)")
        }
        switch outcome {
        case .success(let receipt):
            guard let size = receipt.deletedSize else {
                return (text, 0, NeedleError.notFound(id.volume, id.key).description)
            }
            counters.count(counters.deletes)
            return (text, size, nil)
        case .failure(.local(.cookieMismatch)): return (text, 0, LegacyError.wrongCookie)
        case .failure(let error): return (text, 0, error.description)
        }
    }
}
