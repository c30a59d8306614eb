package import Bytes
package import Model

/// A gateway's request to a volume server, which serves it from its own replica or not at all.
package struct HostRequest: Sendable {
    package enum Operation: Sendable {
        case read(NeedleKey)
        /// Reads a record only if the server's trusted clock shows that its date is longer ago than this.
        case readOlder(NeedleKey, seconds: UInt32)
        /// Replaces the record that has the tag `expected`; `nil` stands for no record.
        case change(NeedleKey, expected: UInt64?, new: NameRecord?)
        /// Like one `change` to no record for each of these; the reply's bytes are their ``Removal/Outcome``s.
        case remove([Removal])
        /// Reads the first records of a range, and says in which epoch.
        case scan(ClosedRange<NeedleKey>)
        /// Like `scan`, for the deleted records of names with a prefix, since a Unix second.
        case scanDeleted(ClosedRange<NeedleKey>, prefix: [UInt8], since: UInt64)
        /// Like `scan`, for the keys of the records that cannot be read.
        case scanDamaged(ClosedRange<NeedleKey>)
        /// Deletes a record while it cannot be read.
        case discard(NeedleKey)
        case list(ListQuery)
        case writeFile(NeedleKey, cookie: UInt32, ByteBuffer)
        /// Reads a part of a file, even if it was deleted, so that running downloads finish.
        case readFile(NeedleKey, cookie: UInt32, offset: UInt32, count: UInt32)
        /// Deletes files, whatever their cookies if `cookie` is `nil`.
        case deleteFiles([NeedleKey], cookie: UInt32?)
        /// Lists the keys of the first live files from a key on.
        case listFiles(from: NeedleKey)
        /// Returns those of the keys that have no live file, or one that is known to be damaged.
        case findMissing([NeedleKey])
        /// Returns those of the keys that have no file, not even a deleted one.
        case findDropped([NeedleKey])
        /// Reads past changes; the reply's bytes are a ``HistoryPage``.
        case scanHistory(HistoryQuery)
        /// Reads the records at the offsets that a history has named, in that history's file.
        case readPast(at: [UInt64], file: UInt64)

        /// Whether a second delivery is harmless; a second change would be taken for refused.
        package var isRepeatable: Bool {
            switch self {
            case .change(_, let expected, let new): expected == new?.tag
            case .remove(let removals): removals.allSatisfy { $0.expected == nil }
            default: true
            }
        }

        package var isForNames: Bool {
            switch self {
            case .read, .readOlder, .change, .scan, .scanDeleted, .scanDamaged, .discard, .list,
                .scanHistory, .readPast, .remove:
                true
            case .writeFile, .readFile, .deleteFiles, .listFiles, .findMissing, .findDropped: false
            }
        }

        /// Whether the response consists of ``HostReply/bytes`` alone.
        fileprivate var returnsBytes: Bool {
            switch self {
            case .readFile, .scanHistory, .remove: true
            default: false
            }
        }
    }

    /// The route on masters and volume servers.
    package static let path = "/bucket"
    /// The response header with the ``BucketError/Kind`` of a failure, whose body is its text.
    package static let errorHeader: StaticString = "x-weed-bucket-error"
    /// The request header that stands for ``anticipates``.
    package static let anticipationHeader: StaticString = "x-weed-bucket-anticipate"
    /// The file id that a gateway's token names; volume 0 never exists.
    package static let tokenSubject = "0,0200000000"
    /// The size limit of a request or reply.
    package static let byteLimit: UInt64 = 8 << 20

    package let bucket: BucketName
    package let volume: VolumeID
    package var operation: Operation
    /// Whether the server may add what the gateway would have to ask for next.
    ///
    /// A `read` may then also return the bytes of a small object. A `change` that expects no record
    /// may return the present one, and is not applied in that case. A `scanDeleted` may return, as
    /// its bytes, how many nanoseconds ago each record was deleted.
    package var anticipates = false

    package init(_ operation: Operation, in volume: VolumeID, of bucket: BucketName) {
        self.operation = operation
        self.volume = volume
        self.bucket = bucket
    }

    /// The bytes that follow the encoded request, which are sent without a copy.
    package var payload: ByteBuffer {
        if case .writeFile(_, _, let bytes) = operation { bytes } else { ByteBuffer() }
    }
}

extension HostRequest: FieldCodable {
    /// The raw values are sent between processes, so they must not change.
    private enum Opcode: UInt8 {
        case read = 1
        case change = 2
        case scan = 3
        case list = 4
        case writeFile = 5
        case readFile = 6
        case deleteFiles = 7
        case listFiles = 8
        case findMissing = 9
        case readOlder = 10
        case scanDeleted = 11
        case scanDamaged = 12
        case discard = 13
        case findDropped = 14
        case scanHistory = 15
        case readPast = 16
        case remove = 17
    }

    package func encode(to buffer: inout ByteBuffer) {
        func begin(_ opcode: Opcode, _ first: some FieldCodable) {
            buffer.writeInteger(opcode.rawValue)
            buffer.put(first)
        }
        buffer.put(bucket.description)
        buffer.writeInteger(volume)
        switch operation {
        case .read(let key): begin(.read, key)
        case .change(let key, let expected, let new):
            begin(.change, key)
            buffer.put(expected)
            buffer.put(new)
        case .remove(let removals): begin(.remove, removals)
        case .scan(let keys): begin(.scan, keys)
        case .list(let query): begin(.list, query)
        case .scanDeleted(let keys, let prefix, let since):
            begin(.scanDeleted, keys)
            buffer.put(bytes: prefix)
            buffer.put(since)
        case .scanDamaged(let keys): begin(.scanDamaged, keys)
        case .discard(let key): begin(.discard, key)
        case .writeFile(let key, let cookie, _):
            begin(.writeFile, key)
            buffer.writeInteger(cookie)
        case .readFile(let key, let cookie, let offset, let count):
            begin(.readFile, key)
            for value in [cookie, offset, count] { buffer.writeInteger(value) }
        case .deleteFiles(let keys, let cookie):
            begin(.deleteFiles, keys)
            buffer.put(cookie.map { UInt64($0) })
        case .listFiles(let key): begin(.listFiles, key)
        case .findMissing(let keys): begin(.findMissing, keys)
        case .findDropped(let keys): begin(.findDropped, keys)
        case .scanHistory(let query): begin(.scanHistory, query)
        case .readPast(let offsets, let file):
            begin(.readPast, offsets)
            buffer.put(file)
        case .readOlder(let key, let seconds):
            begin(.readOlder, key)
            buffer.writeInteger(seconds)
        }
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        guard let bucket = BucketName(try buffer.take()) else { throw .malformed }
        self.bucket = bucket
        volume = try buffer.integer()
        guard let opcode = Opcode(rawValue: try buffer.integer()) else { throw .malformed }
        switch opcode {
        case .read: operation = try .read(buffer.take())
        case .change:
            operation = try .change(buffer.take(), expected: buffer.take(), new: buffer.take())
        case .remove:
            let removals: [Removal] = try buffer.take()
            guard removals.count <= Removal.batchLimit else { throw .malformed }
            operation = .remove(removals)
        case .scan: operation = try .scan(buffer.take())
        case .list: operation = try .list(buffer.take())
        case .writeFile:
            operation = try .writeFile(
                buffer.take(), cookie: buffer.integer(), exchange(&buffer, with: ByteBuffer()))
        case .readFile:
            operation = try .readFile(
                buffer.take(), cookie: buffer.integer(), offset: buffer.integer(),
                count: buffer.integer())
        case .deleteFiles:
            operation = try .deleteFiles(
                buffer.take(), cookie: UInt64?(from: &buffer).map { UInt32(truncatingIfNeeded: $0) }
            )
        case .listFiles: operation = try .listFiles(from: buffer.take())
        case .findMissing: operation = try .findMissing(buffer.take())
        case .readOlder: operation = try .readOlder(buffer.take(), seconds: buffer.integer())
        case .scanDeleted:
            operation = try .scanDeleted(
                buffer.take(), prefix: buffer.bytes(), since: buffer.take())
        case .scanDamaged: operation = try .scanDamaged(buffer.take())
        case .discard: operation = try .discard(buffer.take())
        case .findDropped: operation = try .findDropped(buffer.take())
        case .scanHistory: operation = try .scanHistory(buffer.take())
        case .readPast: operation = try .readPast(at: buffer.take(), file: buffer.take())
        }
    }
}

/// The response to a ``HostRequest``, in which only the fields of its operation are filled.
package struct HostReply: Sendable, FieldCodable {
    /// The keys of files, or of the ``records`` of a scan.
    package var keys: [NeedleKey] = []
    package var records: [NameRecord] = []
    /// The key at which to continue, or `nil` at the end.
    package var next: NeedleKey?
    /// The epoch in which the replica took changes throughout a scan, if it did.
    package var epoch: UInt64?
    /// The other members in that epoch.
    package var peers: [String] = []
    package var names: [ListedName] = []
    package var isTruncated = false
    package var bytes = ByteBuffer()

    package init() {}

    package func encode(to buffer: inout ByteBuffer) {
        buffer.put(keys)
        buffer.put(records)
        buffer.put(next)
        buffer.put(epoch)
        buffer.put(peers)
        buffer.put(names)
        buffer.put(flag: isTruncated)
    }

    package init(from buffer: inout ByteBuffer) throws(BucketError) {
        keys = try buffer.take()
        records = try buffer.take()
        next = try buffer.take()
        epoch = try buffer.take()
        peers = try buffer.take()
        names = try buffer.take()
        isTruncated = try buffer.flag()
    }

    /// Returns the body of the response; a file's bytes are sent as they are, which saves a copy.
    package func body(for request: HostRequest) -> ByteBuffer {
        guard !request.operation.returnsBytes else { return bytes }
        var body = encoded
        if request.anticipates { body.writeImmutableBuffer(bytes) }
        return body
    }

    package init(body: ByteBuffer, for request: HostRequest) throws(BucketError) {
        if request.operation.returnsBytes {
            self.init()
            bytes = body
        } else if request.anticipates {
            var rest = body
            try self.init(from: &rest)
            bytes = rest
        } else {
            try self.init(decoding: body)
        }
    }
}
