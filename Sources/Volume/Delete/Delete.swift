import HTTPServer
import Model
import Needles
import Platform
import Sockets
import Wire

extension VolumeService {
    /// Answers DELETE of a file; a chunk manifest's chunks are deleted before it.
    func delete(_ request: HTTPRequest, _ exchange: Exchange, _ id: FileID) {
        let isReplicate = request.hasQuery && request.query["type"] == "replicate"
        let terms = DeleteTerms(
            isReplicate: isReplicate,
            version: isReplicate ? ChangeVersions.version(of: request) : nil,
            condition: isReplicate ? nil : ConditionalRequest.ofChange(request)?.allowChange)
        guard let volume = store.volume(id.volume) else {
            return forwardDelete(request, exchange, id)
        }
        guard
            !waits(
                request, exchange, for: volume, isReplicate: isReplicate,
                { [self] in
                    delete(request, exchange, id)
                })
        else { return }
        // Who asks for a replica's delete has seen to the chunks.
        guard !isReplicate else {
            return deleteNeedle(request, exchange, id, volume, terms)
        }
        let outcome: ReadOutcome
        do {
            outcome = try volume.readCached(id.key, cookie: id.cookie)
        } catch {
            // What cannot be read can still be deleted.
            return deleteNeedle(request, exchange, id, volume, terms)
        }
        switch outcome {
        case .found(let needle) where needle.isChunkManifest:
            deleteManifest(request, exchange, id, volume, terms, needle)
        case .found, .notFound: deleteNeedle(request, exchange, id, volume, terms)
        case .wouldBlock:
            let look = { @Sendable in VolumeService.manifest(id, volume) }
            exchange.loop.run(look, on: diskPool) { result in
                guard case .success(let manifest?) = result else {
                    return self.deleteNeedle(request, exchange, id, volume, terms)
                }
                self.deleteManifest(request, exchange, id, volume, terms, manifest)
            }
        }
    }

    /// A chunk manifest; `nil` for what is none, of which no more than the flags are read.
    static func manifest(_ id: FileID, _ volume: Volume) -> StoredNeedle? {
        guard (try? volume.isChunkManifest(id.key, cookie: id.cookie)) == true else { return nil }
        return (try? volume.read(id.key, cookie: id.cookie)) ?? nil
    }

    private func deleteNeedle(
        _ request: HTTPRequest, _ exchange: Exchange, _ id: FileID, _ volume: Volume,
        _ terms: DeleteTerms
    ) {
        deleteEverywhere(id, volume, terms, on: exchange.loop) { result in
            if case .failure(.leftOut) = result, !request.isFromServer {
                return self.forwardDelete(request, exchange, id, isLeftOut: true)
            }
            self.deleted(request, exchange, result)
        }
    }

    /// Answers with the size deleted, or with why nothing was.
    func deleted(
        _ request: HTTPRequest, _ exchange: Exchange, _ result: Result<UInt64, ChangeError>
    ) {
        let size: UInt64
        switch result {
        case .success(let deleted):
            counters.count(counters.deletes)
            size = deleted
        case .failure(.local(.notFound)), .failure(.local(.noVolume)): size = 0
        case .failure(.local(.cookieMismatch)):
            return respond(exchange, to: request, 400, error: VolumeService.wrongCookie)
        case .failure(.local(.conditionFailed(let volume, let key))):
            let error = NeedleError.conditionFailed(volume, key)
            return respond(exchange, to: request, 412, error: error.description)
        case .failure(.outrun(let newest)):
            return refuseBusy(exchange, to: request, VolumeService.isBusy, newest)
        case .failure(.local(.overloaded)), .failure(.local(.moving)), .failure(.busy):
            let text = if case .failure(let error) = result { error.description } else { "" }
            return refuseBusy(exchange, to: request, text, nil)
        case .failure(let error):
            counters.count(counters.failures)
            return respond(exchange, to: request, 500, error: "Deletion Failed: \(error)")
        }
        var json = JSONWriter(pretty: request.wantsPretty)
        json.object { $0.field("size", size) }
        let isDone = if case .success = result { true } else { false }
        respond(exchange, to: request, isDone ? 202 : 404, json: json)
    }

    static let wrongCookie = "File Random Cookie does not match."

    private func deleteManifest(
        _ request: HTTPRequest, _ exchange: Exchange, _ id: FileID, _ volume: Volume,
        _ terms: DeleteTerms, _ needle: StoredNeedle
    ) {
        // its chunks go first: too late for a no afterwards
        if let condition = terms.condition, !condition(needle) {
            let error = NeedleError.conditionFailed(volume.id, id.key)
            return deleted(request, exchange, .failure(.local(error)))
        }
        let chunks = ChunksAnywhere(service: self)
        let copies = VolumeService.copies(volume, isReplicate: false)
        Task {
            // without its chunks a manifest that stays would be a file that is lost
            if let refusal = volume.refusal() {
                return exchange.hop { self.deleted(request, exchange, .failure(.local(refusal))) }
            }
            if copies > 1 {
                let found = await self.copies.holders.find(volume.id, copies: copies)
                // an old manifest may name chunks that others still use
                if !request.isFromServer, self.copies.holders.isLeftOut(volume.id) {
                    return exchange.hop {
                        self.forwardDelete(request, exchange, id, isLeftOut: true)
                    }
                }
                if case .failure(let error) = found {
                    let text = error.message(for: volume.id, copies: copies)
                    return exchange.hop {
                        self.deleted(request, exchange, .failure(.holders(text)))
                    }
                }
            }
            let result = await ManifestDeletion.run(needle, pool: diskPool, chunks: chunks)
            let answer: @Sendable () -> Void
            switch result {
            case .failure(let error):
                answer = { self.respond(exchange, to: request, 500, error: error.description) }
            case .success(let size):
                let outcome = await deleteAnywhere(id, terms)
                answer = { self.deleted(request, exchange, outcome.map { _ in size }) }
            }
            exchange.hop(answer)
        }
    }
}
