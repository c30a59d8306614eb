import BucketMessages
import Bytes
import Model
import Needles

/// Reads one page of a names volume in key order; all its methods block.
struct RecordScan {
    /// The number of index entries that one scan looks at.
    static let limit = 4096
    /// The size of records after which a scan ends.
    private static let byteLimit: UInt64 = 2 << 20

    let volume: Volume
    let keys: ClosedRange<NeedleKey>

    /// Returns the present records.
    func live() throws -> HostReply {
        try collect(volume.liveKeys(in: keys, limit: Self.limit), read: volume.record)
    }

    /// Returns the records of names with a prefix that were deleted since a Unix second.
    ///
    /// The reply's bytes have the age of each delete at the Unix nanosecond `now`.
    func deleted(prefix: [UInt8], since: UInt64, now: () -> UInt64) throws -> HostReply {
        // The index has the times of deletes only once it has fingerprints. The state beyond the
        // limit tells where the next page begins.
        if volume.digest == nil { try volume.prepareFingerprints() }
        let states = try volume.keyStates(
            from: keys.lowerBound, through: keys.upperBound, limit: Self.limit + 1)
        let recent = states.prefix(Self.limit).filter {
            $0.isDeleted && $0.appendTime / 1_000_000_000 >= since
        }
        var reply = try collect(
            (recent.map(\.key), states.dropFirst(Self.limit).first?.key), prefix: prefix
        ) { key in
            do {
                return try volume.read(key, cookie: RecordKey.cookie, includeDeleted: true)
            } catch NeedleError.damaged {
                // Nothing repairs a deleted record, which must not keep the others from returning.
                return nil
            }
        }
        let time = now()
        let found = Set(reply.keys)
        for state in recent where found.contains(state.key) {
            // A delete that is dated in the future follows a wrong clock, and counts as old.
            reply.bytes.writeInteger(
                state.appendTime <= time ? time - state.appendTime : UInt64.max)
        }
        return reply
    }

    /// Returns the keys of the records that cannot be read.
    func damaged() throws -> HostReply {
        var reply = HostReply()
        (reply.keys, reply.next) = try volume.liveKeys(in: keys, limit: Self.limit)
        reply.keys.removeAll { !volume.hasDamagedRecord($0) }
        return reply
    }

    /// Reads the records of a page of keys, and ends the page early if they are large.
    private func collect(
        _ page: (keys: [NeedleKey], next: NeedleKey?), prefix: [UInt8] = [],
        read: (NeedleKey) throws -> StoredNeedle?
    ) throws -> HostReply {
        var reply = HostReply()
        reply.next = page.next
        var bytes: UInt64 = 0
        for key in page.keys {
            guard bytes < Self.byteLimit else {
                reply.next = key
                break
            }
            guard let needle = try read(key), case let record = try NameRecord(stored: needle),
                record.name.starts(with: prefix)
            else { continue }
            reply.keys.append(key)
            reply.records.append(record)
            bytes += needle.length
        }
        return reply
    }
}
