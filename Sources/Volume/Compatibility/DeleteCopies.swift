import Bytes
import FoundationEssentials
import HTTPClient
import HTTPServer
import Model
import Needles
import Sockets

/// Why a file was not deleted everywhere.
enum ChangeError: Error, Sendable, CustomStringConvertible {
    /// This server could not.
    case local(NeedleError)
    /// Other holders are not known, or could not.
    case holders(String)
    /// It has to be tried again.
    case busy(String)
    /// A newer change of this version is here.
    case outrun(UInt64)
    /// The master leaves out the copy here: others have newer ones.
    case leftOut(VolumeID)

    var description: String {
        switch self {
        case .local(let error): error.description
        case .holders(let text), .busy(let text): text
        case .outrun: VolumeService.isBusy
        case .leftOut(let id): "this replica of volume \(id) is stale: look up the volume again"
        }
    }
}

/// What a request to delete a file says beside its id.
struct DeleteTerms: Sendable {
    /// Another server leads, and sees to the other holders.
    var isReplicate = false
    /// Which of the changes of the file it is then; see ``ChangeVersions``.
    var version: UInt64?
    /// What has to hold of the file.
    var condition: NeedleCondition?
}

extension VolumeService {
    /// Deletes a needle here and, unless another server leads, on the other holders at the same
    /// time.
    ///
    /// Called on `loop`, on which `completion` is called with the size deleted. A needle that is
    /// nowhere is ``Needles/NeedleError/notFound(_:_:)``.
    func deleteEverywhere(
        _ id: FileID, _ volume: Volume, _ terms: DeleteTerms, on loop: Loop,
        _ completion: @escaping @Sendable (Result<UInt64, ChangeError>) -> Void
    ) {
        let isReplicate = terms.isReplicate
        let count = VolumeService.copies(volume, isReplicate: isReplicate)
        guard count > 1 else {
            if isReplicate {
                switch copies.hintLog.follow(id, terms.version) {
                case .started: break
                case .busy: return completion(.failure(.busy(VolumeService.isBusy)))
                case .outrun(let newest): return completion(.failure(.outrun(newest)))
                }
            }
            return volume.delete(id.key, cookie: id.cookie, condition: terms.condition) { result in
                if isReplicate {
                    self.copies.hintLog.unfollow(id)
                } else {
                    self.copies.changedAlone(id, in: volume)
                }
                loop.execute { completion(result.map(UInt64.init).mapError(ChangeError.local)) }
            }
        }
        copies.holders.find(volume.id, copies: count, on: loop) { result in
            let holders: [String]
            switch result {
            case .success(let found): holders = found
            case .failure(let error):
                let text = error.message(for: volume.id, copies: count)
                return completion(.failure(.holders(text)))
            }
            guard !self.copies.holders.isLeftOut(volume.id) else {
                return completion(.failure(.leftOut(volume.id)))
            }
            self.deleteEverywhere(id, volume, terms, holders, Turn(), on: loop, completion)
        }
    }

    private func deleteEverywhere(
        _ id: FileID, _ volume: Volume, _ terms: DeleteTerms, _ holders: [String], _ turn: Turn,
        on loop: Loop,
        _ completion: @escaping @Sendable (Result<UInt64, ChangeError>) -> Void
    ) {
        let begin = copies.hintLog.begin(id) { slot in
            loop.execute {
                self.distributeDelete(id, volume, terms, holders, slot, turn, on: loop, completion)
            }
        }
        switch begin {
        case .started(let slot):
            distributeDelete(id, volume, terms, holders, slot, turn, on: loop, completion)
        case .waiting: break
        case .refused(let reason): completion(.failure(.busy(reason)))
        }
    }

    private func distributeDelete(
        _ id: FileID, _ volume: Volume, _ terms: DeleteTerms, _ known: [String], _ slot: Int,
        _ turn: Turn, on loop: Loop,
        _ completion: @escaping @Sendable (Result<UInt64, ChangeError>) -> Void
    ) {
        // it may have waited for an earlier change of the file
        let holders = copies.holders.newest(id.volume, since: known)
        let distribution = Distribution<UInt64?>(id, copies, holders: holders.count, turn) {
            outcome in
            let result = VolumeService.result(of: outcome, id)
            let hintLog = self.copies.hintLog
            if turn.mustRepeat(outcome) {
                let first = outcome.local
                return hintLog.giveWay(id, slot, turn, on: loop) {
                    self.deleteEverywhere(id, volume, terms, holders, turn.next, on: loop) { last in
                        // it may be gone since the first try
                        guard case .success(let size?) = first,
                            case .failure(.local(.notFound)) = last
                        else { return completion(last) }
                        completion(.success(size))
                    }
                }
            }
            if !outcome.failures.isEmpty { self.copies.holders.doubt(id.volume) }
            self.needsHint(outcome, id.volume, holders, on: loop) { needsHint in
                guard needsHint else {
                    hintLog.end(id, slot)
                    return completion(result)
                }
                hintLog.owe(id) {
                    hintLog.end(id, slot)
                    loop.execute { completion(result) }
                }
            }
        }
        let token = changeToken(id)
        let version = copies.hintLog.newVersion(id)
        distribution.start(isConditional: terms.condition != nil) { finish in
            let finish = loop.returning(finish)
            volume.delete(id.key, cookie: id.cookie, condition: terms.condition) { result in
                switch result {
                case .success(let size): finish(.success(UInt64(size)))
                case .failure(.notFound): finish(.success(nil))
                case .failure(let error): finish(.failure(error))
                }
            }
        } others: {
            for holder in holders {
                distribution.send(on: loop) {
                    DeleteMessage.request(id, to: holder, token: token, version: version)
                } problem: {
                    DeleteMessage.problem($0)
                }
            }
        }
    }

    /// Whether a replica may have missed a delete.
    ///
    /// SeaweedFS and earlier releases also answer 404 when they lack the whole volume, so a 404 for a
    /// file that was here counts only if the master still names the same replicas.
    private func needsHint(
        _ outcome: Distribution<UInt64?>.Outcome, _ volume: VolumeID, _ holders: [String],
        on loop: Loop, _ then: @escaping (Bool) -> Void
    ) {
        guard !outcome.needsHint, case .success(.some) = outcome.local,
            outcome.answers.contains(where: { $0.status == 404 })
        else { return then(outcome.needsHint) }
        copies.holders.doubt(volume)
        copies.holders.find(volume, copies: holders.count + 1, on: loop) { found in
            then((try? found.get()).map { Set($0) } != Set(holders))
        }
    }

    private static func result(
        of outcome: Distribution<UInt64?>.Outcome, _ id: FileID
    ) -> Result<UInt64, ChangeError> {
        switch outcome.local {
        case .failure(let error): return .failure(.local(error))
        case .success where !outcome.failures.isEmpty:
            return .failure(
                .holders("failed to delete on replicas of volume \(id.volume): \(outcome.text)"))
        case .success(let size?): return .success(size)
        case .success(nil):
            // Gone here already: another holder may still have had it.
            let deleted = outcome.answers.first { $0.status != 404 }
            guard let deleted else { return .failure(.local(.notFound(id.volume, id.key))) }
            return .success(DeleteMessage.size(deleted))
        }
    }

    /// Deletes a file wherever it is.
    func deleteAnywhere(
        _ id: FileID, _ terms: DeleteTerms = DeleteTerms()
    ) async -> Result<UInt64, ChangeError> {
        await changesGoOn(id.volume)
        if let volume = store.volume(id.volume) {
            let loop = loops.next()
            let result = await withCheckedContinuation { continuation in
                loop.execute {
                    self.deleteEverywhere(id, volume, terms, on: loop) {
                        continuation.resume(returning: $0)
                    }
                }
            }
            guard case .failure(.leftOut) = result else { return result }
        } else {
            switch store.lookup(id.volume) {
            case .open, .opening, .failed: return .failure(absence(of: id.volume))
            case .absent, .outOfReach: break
            }
        }
        guard master != nil else { return .failure(absence(of: id.volume)) }
        switch await copies.holders.find(id.volume, copies: 1) {
        case .failure(let error):
            return .failure(.holders(error.message(for: id.volume, copies: 1)))
        case .success(let holders) where holders.isEmpty: return .failure(absence(of: id.volume))
        case .success(let holders): return await delete(id, through: holders.shuffled())
        }
    }

    /// Has the first of these servers that answers coordinate the delete of a file.
    func delete(_ id: FileID, through holders: [String]) async -> Result<UInt64, ChangeError> {
        var problem = ""
        for holder in holders {
            let token = changeToken(id)
            do {
                let answer = try await copies.client.send {
                    DeleteMessage.request(id, to: holder, token: token, query: "proxied=true")
                }
                if answer.status == 404 { return .failure(.local(.notFound(id.volume, id.key))) }
                guard let reason = DeleteMessage.problem(answer) else {
                    return .success(DeleteMessage.size(answer))
                }
                problem = "\(holder): \(reason)"
            } catch {
                problem = error.description
            }
        }
        copies.holders.doubt(id.volume)
        return .failure(.holders(problem))
    }
}

/// What other servers are told to delete a file.
enum DeleteMessage {
    /// The request for one holder; `type=replicate` makes it delete its own copy only.
    static func request(
        _ id: FileID, to address: String, token: String?, version: UInt64? = nil,
        query: String = "type=replicate"
    ) -> ClientRequest {
        var headers = [(name: "Content-Length", value: "0")]
        if let version {
            headers.append((name: ChangeVersions.header.description, value: String(version)))
        }
        if let token { headers.append((name: "Authorization", value: "Bearer \(token)")) }
        var request = ClientRequest(
            address: address,
            head: ClientRequest.head("DELETE", "/\(id)?\(query)", to: address, headers: headers))
        request.patience = CopyMessage.patience
        return request
    }

    /// Why an answer does not mean that the file is gone; `nil` when it does.
    static func problem(_ answer: ClientAnswer) -> String? {
        [200, 202, 204, 404].contains(answer.status) ? nil : CopyMessage.reason(answer)
    }

    /// The size that was deleted.
    static func size(_ answer: ClientAnswer) -> UInt64 {
        struct Deleted: Decodable { var size: UInt64? }
        let data = Data(answer.body.readableBytesView.prefix(4096))
        return (try? JSONDecoder().decode(Deleted.self, from: data))?.size ?? 0
    }
}
