import Model
import Needles
import ReplicaControl

/// Serves key lists, records and digests (hashes of key ranges) of the local replica to its peers.
struct ReplicaSource {
    /// The most files that the sections of one query may have.
    private static let filesPerQuery: UInt64 = 1 << 20

    let volume: Volume

    /// Returns the response to a query, blocking on disk reads.
    func respond(_ query: PeerRead.Query) throws(NeedleError) -> PeerReadReply {
        var reply = PeerReadReply()
        reply.isIncomplete = volume.isIncomplete
        switch query {
        case .differences(let ranges):
            try check(ranges.count, atMost: PeerRead.rangeLimit, "ranges")
            if ranges.isEmpty, case let head = volume.head {
                reply.end = DataPosition(file: head.file, offset: head.end)
            }
            let damaged = volume.damagedKeys
            let sections = sections(overlapping: ranges)
            for (position, range) in ranges.enumerated() {
                let isDamaged = damaged.contains(where: range.keys.contains)
                if !isDamaged, try !differs(range, sections) { continue }
                reply.differences.append(UInt32(position))
            }
        case .keys(let range): reply.keys = try keys(in: range)
        case .records(let keys, let offset):
            try check(keys.count, atMost: PeerRead.keyLimit, "keys")
            reply.pieces = try pieces(of: keys, from: offset)
        case .table(let encoding, let offset):
            let table = try volume.table(of: encoding)
            let start = min(offset, table.length)
            var piece = PeerReadReply.Piece(key: 0, condition: .present)
            piece.length = table.length
            piece.bytes = try table.read(
                at: start, count: min(PeerRead.byteLimit, Int(table.length - start)))
            reply.pieces = [piece]
        case .sections(let range): reply.ranges = sections(from: range)
        case .digests(let ranges): reply.ranges = try digests(of: ranges)
        case .states(let keys):
            try check(keys.count, atMost: PeerRead.keyLimit, "keys")
            reply.keys = try states(of: keys)
        case .changes(let position):
            guard
                let found = try volume.changes(
                    inFile: position.file, after: position.offset, limit: PeerRead.keyLimit)
            else { break }
            reply.keys = listed(found.states)
            reply.end = DataPosition(file: position.file, offset: found.end)
        case .changing:
            throw .invalid("volume \(volume.id): only its server knows the changes under way")
        }
        // Check again, because a read may have triggered an index rebuild that lost records.
        if volume.isIncomplete { reply.isIncomplete = true }
        return reply
    }

    private func check(_ count: Int, atMost limit: Int, _ what: String) throws(NeedleError) {
        guard count > limit else { return }
        throw .invalid(
            "volume \(volume.id): expected at most \(limit) \(what) in a read, found \(count)")
    }

    /// Returns the first ``PeerRead/keyLimit`` files and tombstones of a range.
    func keys(in range: ClosedRange<NeedleKey>) throws(NeedleError) -> [PeerReadReply.Key] {
        listed(
            try volume.keyStates(
                from: range.lowerBound, through: range.upperBound, limit: PeerRead.keyLimit))
    }

    func states(of keys: [NeedleKey]) throws(NeedleError) -> [PeerReadReply.Key] {
        let states = try keys.map(volume.keyState).compactMap(\.self)
        var found = listed(states)
        for (index, state) in states.enumerated() {
            let identity = try volume.identity(of: state)
            found[index].cookie = identity.cookie
            found[index].lastSecond = identity.lastSecond ?? 0
        }
        return found
    }

    private func listed(_ states: [KeyState]) -> [PeerReadReply.Key] {
        let damaged = Set(volume.damagedKeys)
        let isIncomplete = volume.isIncomplete
        return states.map {
            PeerReadReply.Key(
                key: $0.key, fingerprint: $0.fingerprint,
                appendTime: volume.originalTimes.time(of: $0),
                isDeleted: $0.isDeleted,
                isDamaged: damaged.contains($0.key),
                followsGaps: isIncomplete && !volume.mayBeOutdated($0.key))
        }
    }

    private func digests(of all: [ClosedRange<NeedleKey>]) throws(NeedleError) -> [RangeDigest] {
        var ranges = [RangeDigest]()
        var rest = all[...]
        while ranges.count < PeerRead.rangeLimit, let keys = rest.popFirst() {
            let range = try digest(of: keys, limit: ReplicaDiff.keysPerRange)
            ranges.append(range)
            if let after = keys.after(range.keys.upperBound) {
                rest.insert(after, at: rest.startIndex)
            }
        }
        return ranges
    }

    /// Returns the digest of the first `limit` keys of a range, and the subrange that it covers.
    func digest(of range: ClosedRange<NeedleKey>, limit: Int) throws(NeedleError) -> RangeDigest {
        let states = try volume.keyStates(
            from: range.lowerBound, through: range.upperBound, limit: limit)
        var digest = ReplicaDigest()
        for state in states where !state.isDeleted {
            digest = digest.adding(ReplicaDigest(sum: state.digestTerm, files: 1))
        }
        let last = states.count == limit ? states[limit - 1].key : range.upperBound
        return RangeDigest(keys: range.lowerBound...last, digest: digest)
    }

    /// Returns the first sections of a range that ends with the largest key, as many as a peer takes.
    ///
    /// The result is empty if the range has to be scanned instead.
    func sections(from keys: ClosedRange<NeedleKey>) -> [RangeDigest] {
        let sections = volume.sectionDigests(overlapping: keys, limit: PeerRead.rangeLimit) ?? []
        // A compaction during the comparison may have joined two sections.
        guard sections.first?.keys.lowerBound == keys.lowerBound else { return [] }
        // A peer without sections scans all these keys for one response.
        var files: UInt64 = 0
        return sections.prefix { section in
            files += section.files
            return files <= ReplicaSource.filesPerQuery
        }.map(RangeDigest.init)
    }

    private func sections(overlapping ranges: [RangeDigest]) -> [RangeDigest] {
        guard let first = ranges.map(\.keys.lowerBound).min(),
            let last = ranges.map(\.keys.upperBound).max()
        else { return [] }
        return volume.sectionDigests(overlapping: first...last)?.map(RangeDigest.init) ?? []
    }

    /// Returns whether the local digest of a range differs from the peer's.
    ///
    /// Unless `sections` make up the range, it is scanned. The scan stops once it has counted more
    /// files than the peer has, so that an empty peer does not cause a full index scan.
    private func differs(_ range: RangeDigest, _ sections: [RangeDigest]) throws(NeedleError)
        -> Bool
    {
        var total = ReplicaDigest()
        let parts = sections.filter { $0.keys.overlaps(range.keys) }
        if parts.first?.keys.lowerBound == range.keys.lowerBound,
            parts.last?.keys.upperBound == range.keys.upperBound
        {
            for part in parts { total = total.adding(part.digest) }
            return total != range.digest
        }
        var rest: ClosedRange<NeedleKey>? = range.keys
        while let keys = rest, total.files <= range.digest.files {
            let part = try digest(of: keys, limit: PeerRead.keyLimit)
            total = total.adding(part.digest)
            rest = keys.after(part.keys.upperBound)
        }
        return total != range.digest
    }

    private func pieces(
        of keys: [NeedleKey], from offset: UInt64
    ) throws(NeedleError) -> [PeerReadReply.Piece] {
        var pieces: [PeerReadReply.Piece] = []
        var room = PeerRead.byteLimit
        var series = RecordSeries(in: volume)
        for (index, key) in keys.enumerated() where !series.isSlow {
            // Only the first record may be split, so that no piece ends within a header.
            let length = try volume.unverifiedRecord(key)?.length ?? 0
            guard pieces.isEmpty || length <= room else { break }
            let piece = try piece(
                of: key, from: pieces.isEmpty ? offset : 0, before: keys[(index + 1)...],
                in: &series)
            // Check the length again, because the record may just have been replaced.
            let isWhole = piece.condition != .present || piece.length <= room
            guard pieces.isEmpty || isWhole else { break }
            pieces.append(piece)
            room -= piece.bytes.count
        }
        return pieces
    }

    /// Reads a piece of a record.
    ///
    /// The record is verified only for its first piece. If it changes between pieces, the
    /// requesting peer finds a wrong length or checksum.
    private func piece(
        of key: NeedleKey, from offset: UInt64, before following: ArraySlice<NeedleKey>,
        in series: inout RecordSeries
    ) throws(NeedleError) -> PeerReadReply.Piece {
        var piece = PeerReadReply.Piece(key: key, condition: .absent)
        let found: StoredRecord.Lookup =
            try offset == 0
            ? series.record(key, before: following)
            : volume.unverifiedRecord(key).map { .intact($0) } ?? .absent
        switch found {
        case .absent: break
        case .damaged(let remains):
            piece.condition = .damaged
            piece.length = remains.length
            piece.checksums = remains.checksums
        case .intact(let record):
            piece.condition = .present
            piece.version = record.version
            piece.appendTime = record.appendTime
            piece.length = record.length
            piece.bytes = try record.bytes(from: offset, limit: PeerRead.byteLimit)
        }
        return piece
    }
}

extension RangeDigest {
    fileprivate init(_ section: SectionDigest) {
        self.init(keys: section.keys, digest: ReplicaDigest(sum: section.sum, files: section.files))
    }
}

extension ClosedRange<NeedleKey> {
    /// Returns the part of the range above `key`, or `nil` if that is empty.
    func after(_ key: NeedleKey) -> Self? { key < upperBound ? key + 1...upperBound : nil }
}
