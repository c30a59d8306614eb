package import Model
package import ReplicaControl
package import WireMessages

/// The gRPC call with which a replica reads another replica's keys and needles, to compare or repair.
extension PeerChannels {
    /// The timeout of one read, which is long because the peer may first verify a record of 2 GiB.
    private static let replicaReadTimeout = Duration.seconds(300)

    /// Reads from the replica on another volume server.
    package func read(
        _ read: PeerRead, from address: PeerAddress
    ) async throws(StepError) -> PeerReadReply {
        let response: VolumeServerPb_ReadReplicaResponse
        do {
            response = try await call(
                address, timeout: PeerChannels.replicaReadTimeout,
                VolumeServerPb_ReplicaReads.readReplica, VolumeServerPb_ReadReplicaRequest(read))
        } catch {
            throw StepError(call: error)
        }
        return try response.reply(from: address)
    }
}

extension VolumeServerPb_ReadReplicaRequest {
    package init(_ read: PeerRead) {
        self.init()
        volumeID = read.volume
        openID = read.openID
        if let epoch = read.fence { fence = epoch }
        switch read.query {
        case .differences(let digests):
            query = 1
            ranges = digests.map { KeyRange($0.keys, $0.digest) }
        case .keys(let range):
            query = 2
            ranges = [KeyRange(range, ReplicaDigest())]
        case .records(let wanted, let start):
            query = 3
            keys = wanted
            offset = start
        case .changing(let wanted, let active):
            query = 4
            keys = wanted
            epoch = active
        case .table(let encoding, let start):
            query = 5
            encodingID = encoding
            offset = start
        }
    }

    /// Validates and decodes the request.
    package func peerRead() throws(StepError) -> PeerRead {
        guard ranges.allSatisfy({ $0.first <= $0.last }) else {
            throw StepError(.refused, "volume \(volumeID): a range of keys ends before it begins")
        }
        let digests = ranges.map {
            RangeDigest(keys: $0.first...$0.last, digest: .init(sum: $0.sum, files: $0.files))
        }
        let asked: PeerRead.Query
        switch query {
        case 1: asked = .differences(digests)
        case 2 where digests.count == 1: asked = .keys(digests[0].keys)
        case 3: asked = .records(keys, offset: offset)
        case 4: asked = .changing(keys, in: epoch)
        case 5: asked = .table(encodingID, offset: offset)
        default:
            throw StepError(
                .refused, "volume \(volumeID): unknown query \(query) with \(ranges.count) ranges")
        }
        return PeerRead(
            volume: volumeID, openID: openID, fence: hasFence ? fence : nil, query: asked)
    }
}

extension VolumeServerPb_ReadReplicaRequest.KeyRange {
    fileprivate init(_ keys: ClosedRange<NeedleKey>, _ digest: ReplicaDigest) {
        self.init()
        (first, last, sum, files) = (keys.lowerBound, keys.upperBound, digest.sum, digest.files)
    }
}

extension VolumeServerPb_ReadReplicaResponse {
    package init(_ failure: StepError) {
        self.init()
        errorKind = UInt32(failure.kind.rawValue)
        error = failure.description
    }

    package init(_ reply: PeerReadReply) {
        self.init()
        isIncomplete = reply.isIncomplete
        differences = reply.differences
        keys = reply.keys.map { key in
            .with {
                $0.key = key.key
                $0.fingerprint = key.fingerprint
                $0.stamp = key.appendTime
                $0.isDeleted = key.isDeleted
                $0.isDamaged = key.isDamaged
                $0.followsGaps = key.followsGaps
            }
        }
        pieces = reply.pieces.map { piece in
            .with {
                $0.key = piece.key
                $0.condition = UInt32(piece.condition.rawValue)
                $0.version = UInt32(piece.version)
                $0.length = piece.length
                $0.content = piece.bytes
                $0.stamp = piece.appendTime
                $0.checksums = piece.checksums
            }
        }
    }

    /// Decodes the reply, or throws the error that the peer returned.
    package func reply(from address: PeerAddress) throws(StepError) -> PeerReadReply {
        guard !hasErrorKind else {
            let kind = StepError.Kind(rawValue: UInt8(clamping: errorKind)) ?? .failed
            throw StepError(kind, "\(address): \(error)")
        }
        var reply = PeerReadReply()
        reply.isIncomplete = isIncomplete
        reply.differences = differences
        reply.keys = keys.map {
            .init(
                key: $0.key, fingerprint: $0.fingerprint, appendTime: $0.stamp,
                isDeleted: $0.isDeleted,
                isDamaged: $0.isDamaged, followsGaps: $0.followsGaps)
        }
        for piece in pieces {
            guard
                let condition = PeerReadReply.Piece.Condition(
                    rawValue: UInt8(clamping: piece.condition))
            else {
                throw StepError(.refused, "\(address): unknown record condition \(piece.condition)")
            }
            var read = PeerReadReply.Piece(key: piece.key, condition: condition)
            read.version = UInt8(clamping: piece.version)
            (read.appendTime, read.length) = (piece.stamp, piece.length)
            (read.bytes, read.checksums) = (piece.content, piece.checksums)
            reply.pieces.append(read)
        }
        return reply
    }
}
