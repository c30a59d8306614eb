import Bytes
import HTTPClient
import HTTPServer
import Model
import Needles
import Platform
import Sockets
import Wire

extension VolumeService {
    /// What clients hear while the same file is being changed through another server.
    static let isBusy = "the file is being changed through another server, try again"

    /// Answers a change that has to be tried again.
    func refuseBusy(
        _ exchange: Exchange, to request: HTTPRequest, _ reason: String, _ newest: UInt64?
    ) {
        guard let newest else {
            return respond(exchange, to: request, 503, error: reason, retryAfter: 1)
        }
        var json = JSONWriter()
        json.object { $0.field("error", reason) }
        respond(exchange, to: request, 409, json: json) {
            $0.add(ChangeVersions.header, String(newest))
        }
    }
}

extension UploadContext {
    /// Writes a file here and to the other holders at the same time.
    ///
    /// Called on the event loop.
    func writeEverywhere(_ upload: PreparedUpload) {
        // the body may have taken its time, and another server have got a copy in place of a lost one
        let (volume, copies) = (volume.id, VolumeService.copies(volume, isReplicate: false))
        let table = service.copies.holders
        table.find(volume, copies: copies, on: exchange.loop) { result in
            switch result {
            case .success where table.isLeftOut(volume):
                self.refuseBusy(ChangeError.leftOut(volume).description)
            case .success(let holders): self.writeEverywhere(upload, holders)
            case .failure(let error): self.refuseBusy(error.message(for: volume, copies: copies))
            }
        }
    }

    private func writeEverywhere(
        _ upload: PreparedUpload, _ holders: [String], _ turn: Turn = Turn()
    ) {
        let begin = service.copies.hintLog.begin(head.fileID) { slot in
            self.hop { self.distribute(upload, holders, slot, turn) }
        }
        switch begin {
        case .started(let slot): distribute(upload, holders, slot, turn)
        case .waiting: break
        case .refused(let reason): refuseBusy(reason)
        }
    }

    /// Answers an upload that has to be tried again; `newest`: as another server knows that a newer change
    /// of this version is here.
    ///
    /// Called on the event loop.
    func refuseBusy(_ reason: String, _ newest: UInt64? = nil) {
        service.counters.count(service.counters.failures)
        service.refuseBusy(exchange, to: request, reason, newest)
        service.budget.release(reserved)
    }

    private func distribute(
        _ upload: PreparedUpload, _ known: [String], _ slot: Int, _ turn: Turn
    ) {
        let id = head.fileID
        // it may have waited for an earlier change of the file
        let holders = service.copies.holders.newest(id.volume, since: known)
        let distribution = Distribution<WriteReceipt>(
            id, service.copies, holders: holders.count, turn
        ) { outcome in
            guard turn.mustRepeat(outcome) else { return self.distributed(upload, slot, outcome) }
            self.service.copies.hintLog.giveWay(id, slot, turn, on: self.exchange.loop) {
                self.writeEverywhere(upload, holders, turn.next)
            }
        }
        let checksum = upload.content.checksum ?? upload.content.body.checksum
        var message = CopyMessage(upload, head: head, checksum: checksum)
        message.version = service.copies.hintLog.newVersion(id)
        let token = service.changeToken(id)
        let condition = condition(checksum, turn)
        distribution.start(isConditional: condition != nil) { finish in
            self.volume.write(
                id.key, cookie: id.cookie, upload.content, forceSync: self.head.forcesSync,
                condition: condition, completion: self.exchange.loop.returning(finish))
        } others: { [message] in
            for holder in holders {
                distribution.send(on: self.exchange.loop) {
                    message.request(
                        to: holder, token: token, pool: self.service.diskPool,
                        on: self.exchange.loop)
                } problem: {
                    message.problem($0)
                }
            }
        }
    }

    /// What has to hold of the file that is replaced here.
    ///
    /// What an earlier try left behind is no change by somebody else.
    private func condition(_ checksum: UInt32, _ turn: Turn) -> NeedleCondition? {
        guard let conditions = head.conditions else { return nil }
        return { found in
            !turn.isFirst && found?.checksum == checksum || conditions.allowChange(of: found)
        }
    }

    private func distributed(
        _ upload: PreparedUpload, _ slot: Int, _ outcome: Distribution<WriteReceipt>.Outcome
    ) {
        let hintLog = service.copies.hintLog
        let id = head.fileID
        if !outcome.failures.isEmpty { service.copies.holders.doubt(id.volume) }
        guard outcome.needsHint else {
            hintLog.end(id, slot)
            return answer(upload, outcome.local, problem: nil)
        }
        let (local, text) = (outcome.local, outcome.text)
        // The client may hear of it only when it will not be forgotten.
        hintLog.owe(id) {
            hintLog.end(id, slot)
            self.hop { self.answer(upload, local, problem: text) }
        }
    }

    private func answer(
        _ upload: PreparedUpload, _ local: Result<WriteReceipt, NeedleError>, problem: String?
    ) {
        switch local {
        case .failure(let error): fail(error)
        case .success(let receipt):
            guard let problem else { return answer(upload, receipt) }
            service.counters.count(service.counters.failures)
            service.respond(
                exchange, to: request, 500,
                error: "failed to write to replicas for volume \(volume.id): \(problem)")
            service.budget.release(reserved)
        }
    }
}
