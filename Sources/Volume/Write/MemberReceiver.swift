import Bytes
import HTTPServer
import Model
import Needles
import Replication
import Sockets
import ReplicaControl

/// Receives the writes and deletes that other members of a volume send as a ``MemberMessage``.
extension WriteHandler {
    /// Handles a change that carries an epoch; such a change is never forwarded.
    func receiveFromMember(_ request: HTTPRequest, _ exchange: Exchange, _ id: FileID) {
        let prefix = MemberMessage.prefix(of: request)
        let volume = store.volume(id.volume)
        guard let volume, let stamp = MemberMessage.stamp(of: request) else {
            if let holder = LeaseMessage.holder(of: request) {
                let grant = volume.flatMap { path.replicas.leases.confirm(holder, in: $0) }
                return LeaseMessage.respond(exchange, with: grant)
            }
            guard let volume, let prefix, !volume.isReadOnly else {
                return respondToMember(exchange, epoch: 0, .failure(.wrongEpoch(id.volume)))
            }
            let head = UploadHead(
                id, ChangeStamp(epoch: 0, version: 0, generation: nil), fieldBytes: 0)
            return receive(request, exchange, head, volume, after: prefix, isLast: false)
        }
        // Only a write has fields. Any other request is a delete, or a check without a change.
        guard let length = request.withHeader(MemberMessage.fieldsHeader, MemberMessage.number)
        else {
            var mutation = Mutation(request.method == .delete ? .delete : .check, id)
            mutation.receive(with: stamp)
            return path.submit(mutation, to: volume, on: exchange.loop) { outcome in
                if case .success(let receipt) = outcome, receipt.deletedSize != nil {
                    self.counters.count(self.counters.deletes)
                }
                self.respondToMember(exchange, epoch: stamp.epoch, outcome, status: 202)
            }
        }
        let refusal: String
        if length > UInt64(MemberMessage.fieldLimit) || length > (request.contentLength ?? 0) {
            refusal = "\(length) bytes of fields exceed the body or the limit"
        } else if (request.contentLength ?? 0) - length &+ (prefix?.length ?? 0)
            > configuration.fileSizeLimit
        {
            refusal = UploadError.tooLarge(limit: configuration.fileSizeLimit).description
        } else {
            let head = UploadHead(id, stamp, fieldBytes: Int(length))
            guard let prefix else { return receive(request, exchange, head, volume) }
            return receive(request, exchange, head, volume, after: prefix, isLast: true)
        }
        respondToMember(exchange, epoch: stamp.epoch, .failure(.local(.invalid(refusal))))
    }

    /// Adds the request's data to a prefix, and then stores the file or keeps the longer prefix.
    private func receive(
        _ request: HTTPRequest, _ exchange: Exchange, _ head: UploadHead, _ volume: Volume,
        after prefix: BodyPrefix, isLast: Bool
    ) {
        let spool = prefixes.take(prefix, of: head.fileID)
        let isDropped = !isLast && request.contentLength == 0
        guard !isDropped, spool != nil || prefix.length == 0 else {
            return exchange.respond(MemberMessage.lacksPrefix, body: .empty) { _ in }
        }
        let context = UploadContext(
            handler: self, request: request, exchange: exchange, head: head, volume: volume,
            reserved: 0)
        UploadStream.receive(context, continuing: spool, asPrefix: isLast ? nil : prefix.id)
    }

    /// Sends a member the outcome of its change, with the epoch in which it was made.
    fileprivate func respondToMember(
        _ exchange: Exchange, epoch: UInt64, _ outcome: Mutation.Outcome, status: HTTPStatus = 201
    ) {
        switch outcome {
        case .success(let receipt):
            exchange.respond(status, body: .empty) { headers in
                headers.add(MemberMessage.epochHeader, epoch)
                EntityTag(receipt.checksum).withSpan { headers.add("Etag", bytes: $0) }
                if let size = receipt.deletedSize { headers.add(MemberMessage.sizeHeader, size) }
            }
        case .failure(let error):
            let (status, isFailure) = MemberMessage.status(for: error)
            if isFailure { counters.count(counters.failures) }
            var json = JSONWriter()
            json.object { $0.field("error", error.description) }
            exchange.respond(status, body: .bytes(ByteBuffer(bytes: json.bytes))) { headers in
                headers.add("Content-Type", "application/json")
                headers.add(MemberMessage.epochHeader, epoch)
                if case .superseded(let version) = error {
                    headers.add(ChangeVersions.header, version)
                }
            }
        }
    }
}

extension UploadContext {
    /// Keeps the part of a file that another member has relayed so far, and responds.
    func keep(_ file: UploadedFile, asPrefix id: UInt64) {
        var status = MemberMessage.lacksPrefix
        if case .spool(let spool) = file.body,
            handler.prefixes.keep(spool, as: id, of: head.fileID, on: exchange.loop)
        {
            status = 202
        }
        exchange.respond(status, body: .empty) { _ in }
    }

    /// Stores a file that another member sent, and responds; called on the event loop.
    func store(_ file: UploadedFile, _ stamp: ChangeStamp) {
        let finish = { @Sendable [self] (outcome: Mutation.Outcome) in
            if case .success = outcome { handler.counters.count(handler.counters.writes) }
            handler.respondToMember(exchange, epoch: stamp.epoch, outcome)
            release()
        }
        guard var mutation = MemberMessage.decode(head.fileID, fields: file.fields, body: file.body)
        else { return finish(.failure(.replicas("the file was damaged on its way here"))) }
        // A coordinator sends a bucket's record only after it has stored it. A refusal here would
        // leave the client in doubt, whereas that of the next chunk tells it that the disk is full.
        if volume.kind.holdsNames, case .put(var content) = mutation.kind {
            content.mayOverdraw = true
            mutation.kind = .put(content)
        }
        mutation.receive(with: stamp)
        handler.path.submit(mutation, to: volume, on: exchange.loop, finish)
    }
}
