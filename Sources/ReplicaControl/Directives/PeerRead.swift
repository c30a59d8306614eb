package import Model

/// What one replica asks of another, to find their differences and to copy them.
package struct PeerRead: Sendable, Hashable {
    package enum Query: Sendable, Hashable {
        /// Which of these ranges have other live files there, or damaged ones; at most ``PeerRead/rangeLimit``.
        case differences([RangeDigest])
        /// The files and tombstones of a range, in key order; the first ``PeerRead/keyLimit`` of them.
        case keys(ClosedRange<NeedleKey>)
        /// The newest records of at most ``PeerRead/keyLimit`` keys, the first one from `offset` on.
        ///
        /// The reply ends at ``PeerRead/byteLimit``, if necessary within a record.
        case records([NeedleKey], offset: UInt64)
        /// Of which of at most ``PeerRead/keyLimit`` keys the server is coordinating a change, or has left one
        /// on only some members.
        ///
        /// Refused unless the replica is active, or a fenced witness, in that epoch.
        case changing([NeedleKey], in: Epoch)
    }

    /// Ranges in one query.
    package static let rangeLimit = 64
    /// Keys in one query or reply.
    package static let keyLimit = 4096
    /// Bytes of records in one reply.
    package static let byteLimit = 2 << 20

    package var volume: VolumeID
    /// The receiver refuses the read if it has another open id.
    package var openID: OpenID
    /// The receiver refuses the read unless it is fenced in this epoch; `nil` reads it in any state.
    package var fence: Epoch?
    package var query: Query

    package init(volume: VolumeID, openID: OpenID, fence: Epoch? = nil, query: Query) {
        self.volume = volume
        self.openID = openID
        self.fence = fence
        self.query = query
    }
}

/// The digest of the live files in a range of keys.
package struct RangeDigest: Sendable, Hashable {
    package var keys: ClosedRange<NeedleKey>
    package var digest: ReplicaDigest

    package init(keys: ClosedRange<NeedleKey>, digest: ReplicaDigest) {
        self.keys = keys
        self.digest = digest
    }
}

/// The answer to a ``PeerRead``; only the list that belongs to the query is filled.
package struct PeerReadReply: Sendable, Hashable {
    /// A file or a tombstone.
    package struct Key: Sendable, Hashable {
        package var key: NeedleKey
        package var fingerprint: UInt64
        /// When it was written, in unix nanoseconds.
        package var stamp: UInt64
        package var isDeleted: Bool
        /// Its record is known to be unreadable.
        package var isDamaged: Bool

        package init(
            key: NeedleKey, fingerprint: UInt64, stamp: UInt64, isDeleted: Bool, isDamaged: Bool
        ) {
            self.key = key
            self.fingerprint = fingerprint
            self.stamp = stamp
            self.isDeleted = isDeleted
            self.isDamaged = isDamaged
        }
    }

    /// A record as it lies in the data file, or a part of it.
    package struct Piece: Sendable, Hashable {
        package enum Condition: UInt8, Sendable, CaseIterable {
            /// The bytes follow; the reader verifies them.
            case present = 0
            /// The key is unknown, deleted or expired.
            case absent = 1
            /// The record cannot be read.
            case damaged = 2
        }

        package var key: NeedleKey
        package var condition: Condition
        /// The format version of the data file.
        package var version: UInt8 = 0
        /// When the record was written, in unix nanoseconds.
        package var stamp: UInt64 = 0
        /// Bytes of the whole record; of a damaged one only if nothing better tells its version.
        package var length: UInt64 = 0
        package var bytes: [UInt8] = []
        /// The data of a damaged record had one of these checksums.
        package var checksums: [UInt32] = []

        package init(key: NeedleKey, condition: Condition) {
            self.key = key
            self.condition = condition
        }
    }

    /// The replica may lack files, or have outdated ones; see ``ReplicaStatus/isIncomplete``.
    package var isIncomplete = false
    /// Positions, in the query, of the ranges that differ or the keys that are changing.
    package var differences: [UInt32] = []
    package var keys: [Key] = []
    /// One for each of the first keys of the query; only the last may end before its record does.
    package var pieces: [Piece] = []

    package init() {}
}
