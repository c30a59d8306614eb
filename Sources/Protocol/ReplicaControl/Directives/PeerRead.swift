package import Model

/// A query from one replica to another, used to find and copy their differences.
package struct PeerRead: Sendable, Hashable {
    package enum Query: Sendable, Hashable {
        /// Asks which of the key ranges have a different digest, or damaged files, on the peer.
        ///
        /// At most ``PeerRead/rangeLimit`` ranges are allowed. Without any, the reply only has the end
        /// of the data file.
        case differences([RangeDigest])
        /// Lists the first ``PeerRead/keyLimit`` files and tombstones of a range, in key order.
        case keys(ClosedRange<NeedleKey>)
        /// Reads the newest records of up to ``PeerRead/keyLimit`` keys.
        ///
        /// The reply is cut off after ``PeerRead/byteLimit`` bytes, even within a record. `offset`
        /// skips that many bytes of the first record, so that the next query can resume there.
        case records([NeedleKey], offset: UInt64)
        /// Asks which of the keys have a write that the peer is still replicating, or has
        /// replicated to only some members.
        ///
        /// At most ``PeerRead/keyLimit`` keys are allowed. In the given epoch, the peer must be
        /// either active or a fenced witness (see ``ReplicaStatus/isWitness``).
        case changing([NeedleKey], in: Epoch)
        /// Reads up to ``PeerRead/byteLimit`` bytes of a thin replica's header and table.
        ///
        /// The reply has one piece, whose length is that of both together.
        case table(EncodingID, offset: UInt64)
        /// Lists the stored digests of the first sections of a range; none if it must be scanned.
        case sections(ClosedRange<NeedleKey>)
        /// Splits ascending ranges into small ones, and lists the digests of the first few.
        case digests([ClosedRange<NeedleKey>])
        /// Describes those of up to ``PeerRead/keyLimit`` keys that have a file or a tombstone, with
        /// all that decides between two sites' versions.
        case states([NeedleKey])
        /// Lists the present state of the first keys that were changed after a position.
        case changes(after: DataPosition)
    }

    /// The maximum number of ranges in one query.
    package static let rangeLimit = 64
    /// The maximum number of keys in one query or reply.
    package static let keyLimit = 4096
    /// The maximum size of the records in one reply.
    package static let byteLimit = 2 << 20

    package var volume: VolumeID
    /// The peer's expected ``OpenID``; the read fails if its replica was reopened since.
    package var openID: OpenID
    /// The epoch in which the peer must be fenced; `nil` allows the read in any state.
    package var fence: Epoch?
    package var query: Query

    package init(volume: VolumeID, openID: OpenID, fence: Epoch? = nil, query: Query) {
        self.volume = volume
        self.openID = openID
        self.fence = fence
        self.query = query
    }
}

/// A hash of the live files in a range of keys.
package struct RangeDigest: Sendable, Hashable {
    package var keys: ClosedRange<NeedleKey>
    package var digest: ReplicaDigest

    package init(keys: ClosedRange<NeedleKey>, digest: ReplicaDigest) {
        self.keys = keys
        self.digest = digest
    }
}

/// The response to a ``PeerRead``; only the list that matches the query is filled.
package struct PeerReadReply: Sendable, Hashable {
    /// The state of one key: a file, identified by its hash (`fingerprint`), or a tombstone.
    package struct Key: Sendable, Hashable {
        package var key: NeedleKey
        package var fingerprint: UInt64
        /// The write time in Unix nanoseconds.
        package var appendTime: UInt64
        package var isDeleted: Bool
        /// Whether the record is known to be unreadable.
        package var isDamaged: Bool
        /// Whether the peer is incomplete, but no lost record can have replaced this file.
        package var followsGaps: Bool
        /// In a reply to `states`, the cookie of the file or deleted file, if it is known.
        package var cookie: UInt32?
        /// In a reply to `states`, the Unix second after which the file may go; 0 without a TTL.
        package var lastSecond: UInt64 = 0

        /// The fingerprint of a file; `nil` for a tombstone.
        package var content: UInt64? { isDeleted ? nil : fingerprint }

        package init(
            key: NeedleKey, fingerprint: UInt64, appendTime: UInt64, isDeleted: Bool,
            isDamaged: Bool,
            followsGaps: Bool = false
        ) {
            self.key = key
            self.fingerprint = fingerprint
            self.appendTime = appendTime
            self.isDeleted = isDeleted
            self.isDamaged = isDamaged
            self.followsGaps = followsGaps
        }
    }

    /// All or part of a raw record from the data file.
    package struct Piece: Sendable, Hashable {
        package enum Condition: UInt8, Sendable, CaseIterable {
            /// The record is in `bytes`, which the requesting replica verifies.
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
        package var appendTime: UInt64 = 0
        /// The size of the whole record in bytes.
        ///
        /// For a damaged record, the size helps to identify the file's version, and is set only if
        /// ``checksums`` has no reliable value.
        package var length: UInt64 = 0
        package var bytes: [UInt8] = []
        /// For a damaged record, the possible checksums of its original data.
        package var checksums: [UInt32] = []

        package init(key: NeedleKey, condition: Condition) {
            self.key = key
            self.condition = condition
        }
    }

    /// Whether the peer may have lost records to damage; see ``ReplicaStatus/isIncomplete``.
    package var isIncomplete = false
    /// The result of a `differences` or `changing` query, as indexes into its ranges or keys.
    package var differences: [UInt32] = []
    package var keys: [Key] = []
    /// The records for a prefix of the requested keys; only the last may be cut short.
    package var pieces: [Piece] = []
    package var ranges: [RangeDigest] = []
    /// Where the reply to `changes` ends; `nil` if the position is no longer valid.
    package var end: DataPosition?
    /// In a reply to `states`, the peer's time in Unix nanoseconds.
    package var clock: UInt64 = 0
    /// In a reply to `states`, how long the content has certainly not been rolled back.
    package var currentFor = Duration.zero
    /// In a reply to `states`, how long the replica has certainly kept every tombstone.
    package var keepsTombstonesFor = Duration.zero
    /// The value of ``keepsTombstonesFor`` for a replica that was never rewritten.
    package static let forever = Duration.seconds(Int32.max)

    package init() {}

    /// Returns the pieces of a reply to `records`, which must be those of the first keys asked for.
    package func records(
        for asked: [NeedleKey], from server: PeerAddress
    ) throws(StepError) -> [Piece] {
        guard !pieces.isEmpty, asked.starts(with: pieces.map(\.key)) else {
            throw StepError(.failed, "\(server) did not send the records that were asked for")
        }
        return pieces
    }
}
