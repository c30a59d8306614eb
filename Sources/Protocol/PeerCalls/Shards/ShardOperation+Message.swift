import Model
package import ReplicaControl
package import WireMessages

/// Converts a shard operation to and from its gRPC message, in which all operations share one set
/// of fields.
extension ShardOperation {
    /// The numbers of the operations on the wire, which must not change.
    private enum Code: UInt32 {
        case write = 1
        case verify, remove, extract, freeze, locate, findObjects, describeUpload
    }

    /// Decodes an operation, and rejects values that this release does not know.
    package init(_ message: VolumeServerPb_ShardOperation) throws(StepError) {
        func known<T>(_ value: T?, _ field: String) throws(StepError) -> T {
            if let value { return value }
            throw StepError(
                .refused,
                "volume \(message.id.volumeID): the shard operation has an unknown \(field); "
                    + "run the same release on masters and volume servers")
        }
        func locations(_ list: [VolumeServerPb_ShardLocation]) throws(StepError) -> [ShardLocation]
        {
            try list.map { entry throws(StepError) in try known(ShardLocation(entry), "location") }
        }
        let id = try known(ShardID(message.id), "shard number")
        guard VolumeName.isValid(collection: message.collection) else {
            throw StepError(.refused, "volume \(id.volume): the collection name is invalid")
        }
        let volume = VolumeName(collection: message.collection, id: id.volume)
        let encoding = Encoding(bytes: message.encoding)
        let sources = try locations(message.sources)
        switch try known(Code(rawValue: message.action), "action") {
        case .write:
            self = .write(
                ShardWrite(
                    volume: volume, diskType: message.diskType,
                    encoding: try known(encoding, "encoding"),
                    source: message.hasOpenID ? .replica(message.openID) : .shards(sources),
                    targets: try locations(message.targets)))
        case .verify: self = .verify(id)
        case .remove: self = .remove(id, nonce: message.token)
        case .extract:
            self = .extract(
                ShardExtraction(
                    volume: volume, diskType: message.diskType,
                    encoding: try known(encoding, "encoding"), sources: sources,
                    acceptsLoss: message.acceptsLoss))
        case .freeze: self = .freeze(volume, as: id.encoding)
        case .locate: self = .locate(id)
        case .findObjects:
            self = .findObjects(
                id.volume, try known(encoding, "encoding"), message.openID,
                patienceSeconds: message.patienceSeconds)
        case .describeUpload:
            self = .describeUpload(id.volume, try known(encoding, "encoding"), message.openID)
        }
    }

    package var message: VolumeServerPb_ShardOperation {
        var message = VolumeServerPb_ShardOperation()
        // An operation on a whole encoding names it by its shard 0.
        func name(_ volume: VolumeName, _ encoding: EncodingID) {
            message.id = ShardID(volume: volume.id, encoding: encoding, number: 0).message
            message.collection = volume.collection
        }
        let code: Code
        switch self {
        case .write(let write):
            name(write.volume, write.encoding.id)
            code = .write
            message.targets = write.targets.map(\.message)
            message.diskType = write.diskType
            message.encoding = write.encoding.bytes
            switch write.source {
            case .replica(let openID): message.openID = openID
            case .shards(let sources): message.sources = sources.map(\.message)
            }
        case .verify(let id):
            code = .verify
            message.id = id.message
        case .remove(let id, let nonce):
            code = .remove
            message.id = id.message
            message.token = nonce
        case .extract(let extraction):
            name(extraction.volume, extraction.encoding.id)
            code = .extract
            message.acceptsLoss = extraction.acceptsLoss
            message.diskType = extraction.diskType
            message.encoding = extraction.encoding.bytes
            message.sources = extraction.sources.map(\.message)
        case .freeze(let volume, let encoding):
            name(volume, encoding)
            code = .freeze
        case .locate(let id):
            code = .locate
            message.id = id.message
        case .describeUpload(let id, let encoding, let openID):
            name(VolumeName(collection: "", id: id), encoding.id)
            code = .describeUpload
            message.encoding = encoding.bytes
            message.openID = openID
        case .findObjects(let id, let encoding, let openID, let seconds):
            message.patienceSeconds = seconds
            name(VolumeName(collection: "", id: id), encoding.id)
            code = .findObjects
            message.encoding = encoding.bytes
            message.openID = openID
        }
        message.action = code.rawValue
        return message
    }
}

extension VolumeServerPb_ShardProgress {
    /// Creates the last message of an operation.
    package init(_ result: Result<ShardReply, StepError>) {
        self.init()
        switch result {
        case .failure(let failure):
            errorKind = UInt32(failure.kind.rawValue)
            error = failure.description
        case .success(let reply):
            isDone = true
            lostFiles = reply.lostFiles
            encoding = reply.encoding?.bytes ?? []
            shards = reply.shards.map(\.message)
        }
    }

    /// The operation's result; `nil` while it is running.
    package var result: Result<ShardReply, StepError>? {
        if hasErrorKind {
            return .failure(StepError(StepError.Kind(message: errorKind) ?? .failed, error))
        }
        guard isDone else { return nil }
        var reply = ShardReply()
        reply.encoding = Encoding(bytes: encoding)
        reply.lostFiles = lostFiles
        reply.shards = shards.compactMap { ShardStatus($0) }
        return .success(reply)
    }
}
