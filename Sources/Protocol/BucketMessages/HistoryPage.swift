package import Bytes
package import Model

/// Selects the next changes in one replica of a names volume, in the order in which it stored them.
package struct HistoryQuery: Sendable, FieldCodable {
    /// The ``HistoryPage/file`` of the earlier pages, to which all offsets refer.
    package var file: UInt64?
    package var offset: UInt64 = 0
    /// The most bytes of the data file to read; the server has a limit too.
    package var byteLimit = UInt64.max
    package var keys: ClosedRange<NeedleKey>
    /// The server may leave out the versions of names that do not begin with this.
    package var prefix: [UInt8]

    package init(keys: ClosedRange<NeedleKey>, prefix: [UInt8] = []) {
        self.keys = keys
        self.prefix = prefix
    }

    package func encode(to buffer: inout ByteBuffer) {
        buffer.put(file)
        buffer.put(offset)
        buffer.put(byteLimit)
        buffer.put(keys)
        buffer.put(bytes: prefix)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        file = try buffer.take()
        offset = try buffer.take()
        byteLimit = try buffer.take()
        keys = try buffer.take()
        prefix = try buffer.bytes()
    }
}

/// The response to a ``HistoryQuery``; its times are the server's, in Unix nanoseconds.
package struct HistoryPage: Sendable, FieldCodable {
    package struct Entry: Sendable, FieldCodable {
        /// Only the first two kinds are limited to the query's keys.
        ///
        /// The raw values are sent between processes, so they must not change.
        package enum Kind: UInt8, Sendable {
            case version, delete
            /// A version that cannot be read.
            case damagedVersion
            /// Damage that may hide changes of any name, none of them before the entry's time.
            case damage
            /// From this time on, the replica has missed changes, or does not know their times.
            case gapBegins
            case gapEnds
            /// No vacuum has dropped a change after this time.
            case complete
        }

        package let kind: Kind
        package let key: NeedleKey
        package let time: UInt64
        package let offset: UInt64

        package init(_ kind: Kind, key: NeedleKey = 0, time: UInt64, offset: UInt64) {
            self.kind = kind
            self.key = key
            self.time = time
            self.offset = offset
        }

        package func encode(to buffer: inout ByteBuffer) {
            buffer.writeInteger(kind.rawValue)
            buffer.writeInteger(key)
            buffer.writeInteger(time)
            buffer.writeInteger(offset)
        }

        package init(from buffer: inout ByteBuffer) throws(BucketError) {
            guard let kind = Kind(rawValue: try buffer.integer()) else { throw .malformed }
            try self.init(
                kind, key: buffer.integer(), time: buffer.integer(), offset: buffer.integer())
        }
    }

    /// A number that changes when the replica is vacuumed, replaced or reopened.
    package var file: UInt64 = 0
    package var now: UInt64 = 0
    /// The time of the replica's newest record.
    package var lastChange: UInt64 = 0
    /// Stands in for a `complete` entry; 0 if the replica has never been vacuumed.
    package var completeSince: UInt64 = 0
    /// The offset at which to continue, or `nil` at the end.
    package var next: UInt64?
    package var entries: [Entry] = []

    package init() {}

    package func encode(to buffer: inout ByteBuffer) {
        for number in [file, now, lastChange, completeSince] { buffer.put(number) }
        buffer.put(next)
        buffer.put(entries)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        file = try buffer.take()
        now = try buffer.take()
        lastChange = try buffer.take()
        completeSince = try buffer.take()
        next = try buffer.take()
        entries = try buffer.take()
    }
}
