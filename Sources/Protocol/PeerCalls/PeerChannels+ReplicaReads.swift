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

/// Converts a read to and from its message, in which `query` numbers the kind of read; those
/// numbers must not change.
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
        case .sections(let range):
            query = 6
            ranges = [KeyRange(range, ReplicaDigest())]
        case .digests(let all):
            query = 7
            ranges = all.map { KeyRange($0, ReplicaDigest()) }
        case .states(let wanted):
            query = 8
            keys = wanted
        case .changes(let position):
            query = 9
            file = position.file
            offset = position.offset
        }
    }

    /// Validates and decodes the request.
    package func peerRead() throws(StepError) -> PeerRead {
        let digests = ranges.compactMap(\.decoded)
        guard digests.count == ranges.count else {
            throw StepError(.refused, "volume \(volumeID): a range of keys ends before it begins")
        }
        let asked: PeerRead.Query
        switch query {
        case 1: asked = .differences(digests)
        case 2 where digests.count == 1: asked = .keys(digests[0].keys)
        case 3: asked = .records(keys, offset: offset)
        case 4: asked = .changing(keys, in: epoch)
        case 5: asked = .table(encodingID, offset: offset)
        case 6 where digests.count == 1: asked = .sections(digests[0].keys)
        case 7: asked = .digests(digests.map(\.keys))
        case 8: asked = .states(keys)
        case 9: asked = .changes(after: DataPosition(file: file, offset: offset))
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
        first = keys.lowerBound
        last = keys.upperBound
        sum = digest.sum
        files = digest.files
    }

    fileprivate var decoded: RangeDigest? {
        first <= last ? RangeDigest(keys: first...last, digest: .init(sum: sum, files: files)) : nil
    }
}

extension VolumeServerPb_ReadReplicaResponse.Piece {
    init(_ piece: PeerReadReply.Piece) {
        self.init()
        key = piece.key
        condition = UInt32(piece.condition.rawValue)
        version = UInt32(piece.version)
        length = piece.length
        stamp = piece.appendTime
        content = piece.bytes
        checksums = piece.checksums
    }

    /// The piece, or `nil` if its condition is unknown.
    var decoded: PeerReadReply.Piece? {
        guard let known = PeerReadReply.Piece.Condition(message: condition) else { return nil }
        var piece = PeerReadReply.Piece(key: key, condition: known)
        piece.version = UInt8(clamping: version)
        piece.appendTime = stamp
        piece.length = length
        piece.bytes = content
        piece.checksums = checksums
        return piece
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
                $0.lastSecond = key.lastSecond
                if let cookie = key.cookie { $0.cookie = cookie }
            }
        }
        pieces = reply.pieces.map(Piece.init)
        ranges = reply.ranges.map { .init($0.keys, $0.digest) }
        if let end = reply.end {
            file = end.file
            offset = end.offset
        }
        clock = reply.clock
        currentMicros = reply.currentFor.micros
        tombstoneMicros = reply.keepsTombstonesFor.micros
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
            var key = PeerReadReply.Key(
                key: $0.key, fingerprint: $0.fingerprint, appendTime: $0.stamp,
                isDeleted: $0.isDeleted,
                isDamaged: $0.isDamaged, followsGaps: $0.followsGaps)
            key.cookie = $0.hasCookie ? $0.cookie : nil
            key.lastSecond = $0.lastSecond
            return key
        }
        for piece in pieces {
            guard let read = piece.decoded else {
                throw StepError(.refused, "\(address): unknown record condition \(piece.condition)")
            }
            reply.pieces.append(read)
        }
        reply.ranges = try ranges.map { range throws(StepError) in
            try StepError.known(range.decoded, "range")
        }
        if hasFile { reply.end = DataPosition(file: file, offset: offset) }
        reply.clock = clock
        reply.currentFor = .microseconds(currentMicros)
        reply.keepsTombstonesFor = .microseconds(tombstoneMicros)
        return reply
    }
}
