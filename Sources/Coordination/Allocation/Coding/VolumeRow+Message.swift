import Model
import ReplicaControl
import WireMessages

extension VolumeRow {
    /// The stored form of the row.
    var message: Stored_Volume {
        var message = Stored_Volume()
        message.id = id
        message.revision = revision
        message.stage = UInt32(stage.rawValue)
        message.mode = UInt32(mode.rawValue)
        message.collection = collection
        message.replication = UInt32(replication.stored)
        message.ttl = ttl.number
        message.diskType = diskType
        message.epoch = epoch
        message.memberEpoch = memberEpoch
        message.isResizing = isResizing
        message.membersDiffer = hasDiverged
        message.replicas = replicas.map { replica in
            var message = Stored_Replica()
            message.mark = replica.directory.bits
            message.role = UInt32(replica.role.rawValue)
            return message
        }
        if !encodings.isEmpty { message.encodings = encodings.message }
        if let resumption { message.resumption = resumption.message }
        message.keepsOneCopy = keepsOneCopy
        message.unknownFields = unknownFields
        return message
    }

    init(_ message: Stored_Volume) throws(MasterCodingError) {
        self.init(
            id: message.id, collection: message.collection,
            replication: try ReplicaPlacement(number: message.replication),
            ttl: TimeToLive(number: message.ttl), diskType: message.diskType,
            stage: try valid("stage", number: message.stage),
            mode: try valid("mode", number: message.mode),
            epoch: message.epoch, memberEpoch: message.memberEpoch,
            isResizing: message.isResizing, hasDiverged: message.membersDiffer,
            replicas: try message.replicas.map { (replica) throws(MasterCodingError) in
                CatalogReplica(
                    DirectoryID(bits: replica.mark), try valid("role", number: replica.role))
            })
        revision = message.revision
        keepsOneCopy = message.keepsOneCopy
        if message.hasEncodings { encodings = try VolumeEncodings(message.encodings) }
        if message.hasResumption { resumption = Resumption(message.resumption) }
        unknownFields = message.unknownFields
    }
}

extension ReplicaPlacement {
    init(number: UInt32) throws(MasterCodingError) {
        self.init(stored: try valid("replication", UInt8(exactly: number)))
    }
}

extension VolumeEncodings {
    fileprivate var message: Stored_Encodings {
        .with { message in
            message.listed = listed.map { entry in
                .with {
                    $0.descriptor = entry.encoding.bytes
                    $0.isReady = entry.isReady
                }
            }
            message.retired = retired
            if let resumable { message.resumable = resumable.bytes }
            if let plainReplication { message.plainReplication = UInt32(plainReplication.stored) }
            message.failureDomain = UInt32(domain.rawValue)
            message.wasConverted = wasConverted
            if let decodedAt { message.decodedAt = decodedAt }
        }
    }

    fileprivate init(_ message: Stored_Encodings) throws(MasterCodingError) {
        for entry in message.listed {
            let encoding = try valid("encoding", Encoding(bytes: entry.descriptor))
            listed.append(Entry(encoding, isReady: entry.isReady))
        }
        retired = message.retired
        if message.hasResumable {
            resumable = try valid("encoding", Encoding(bytes: message.resumable)) as Encoding
        }
        if message.hasPlainReplication {
            plainReplication = try ReplicaPlacement(number: message.plainReplication)
        }
        domain = try valid("failure domain", number: message.failureDomain)
        wasConverted = message.wasConverted
        if message.hasDecodedAt { decodedAt = message.decodedAt }
    }
}

extension Resumption {
    fileprivate var message: Stored_Resumption {
        .with {
            $0.lateMarks = late.map(\.bits)
            $0.epoch = epoch
            $0.dataFiles = dataFiles
            if let end { $0.end = end }
            guard let digest else { return }
            $0.digest.sum = digest.sum
            $0.digest.files = digest.files
        }
    }

    fileprivate init(_ message: Stored_Resumption) {
        self.init(
            late: message.lateMarks.map(DirectoryID.init(bits:)), epoch: message.epoch,
            dataFiles: message.dataFiles, end: message.hasEnd ? message.end : nil)
        guard message.hasDigest else { return }
        digest = ReplicaDigest(sum: message.digest.sum, files: message.digest.files)
    }
}
