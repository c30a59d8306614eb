import Bytes
package import Model
import Platform
import Locks

/// A verified record received from a replica on another server.
package struct ReceivedRecord: Sendable {
    /// The effect of a record on its file.
    package enum Change: Sendable {
        /// Stores this content.
        case write(NeedleContent)
        /// Deletes the file.
        case delete
        /// Deletes the file or stores an empty one: SeaweedFS writes the same record for both.
        case deleteOrEmpty
    }

    /// The file's key.
    package let key: NeedleKey
    /// The file's cookie.
    package let cookie: UInt32
    /// The change to apply to the file.
    package let change: Change

    /// Whether the record has the cookie of the deletes that compactions write, here and in SeaweedFS.
    package var isFromCompaction: Bool { cookie == Record.replayedCookie }

    /// Returns a copy of the record with a different key.
    package func renamed(_ key: NeedleKey) -> ReceivedRecord {
        ReceivedRecord(key: key, cookie: cookie, change: change)
    }

    /// A record that stores an empty file under the same key and cookie.
    package var emptied: ReceivedRecord {
        let content = NeedleContent(body: .bytes(ByteBuffer()))
        return ReceivedRecord(key: key, cookie: cookie, change: .write(content))
    }
}

/// Assembles and verifies a record that arrives in pieces over the network.
///
/// Large data is spooled to a file, so calls may block on the disk.
package struct RecordReceiver: Sendable {
    /// The maximum data length that is buffered in memory.
    static let bytesInMemory = 4 << 20

    private let volume: Volume
    private let version: UInt8
    private let header: RecordHeader
    /// The bytes of the data length field received so far.
    private var front = ByteBuffer()
    private var dataLength: UInt64?
    private var data = ByteBuffer()
    private var spool: Spool?
    /// The bytes after the data: metadata fields, checksum, append time and padding.
    private var rest = ByteBuffer()

    /// Starts a record from its 16-byte header and the format `version` of the source volume.
    package init(
        header: [UInt8], version: UInt32, for volume: Volume
    ) throws(NeedleError) {
        guard header.count == RecordHeader.length, (1...3).contains(version),
            let parsed = RecordHeader(ByteBuffer(bytes: header), at: 0), parsed.isPlausible
        else {
            throw .invalid(
                "volume \(volume.id): expected a record's header of \(RecordHeader.length) bytes and "
                    + "version 1, 2 or 3, found \(header.count) bytes and version \(version)")
        }
        self.volume = volume
        self.version = UInt8(version)
        self.header = parsed
        if version == 1 || parsed.size == 0 { dataLength = UInt64(parsed.size) }
    }

    /// Consumes the next bytes after the header.
    package mutating func take(_ bytes: [UInt8]) throws(NeedleError) {
        var piece = ByteBuffer(bytes: bytes)
        if dataLength == nil {
            move(4 - front.readableBytes, from: &piece, to: &front)
            guard let length = front.getInteger(at: front.readerIndex, as: UInt32.self) else {
                return
            }
            guard UInt64(length) + 4 <= UInt64(header.size) else {
                throw damage("data that fits size \(header.size)", "\(length) bytes of it")
            }
            dataLength = UInt64(length)
        }
        let length = dataLength ?? 0
        let missing = length - (spool?.length ?? UInt64(data.readableBytes))
        if missing > 0 {
            move(Int(clamping: missing), from: &piece, to: &data)
            if length > UInt64(RecordReceiver.bytesInMemory) {
                if spool == nil { spool = try volume.makeSpool() }
                try spool?.append(data)
                data.clear()
            }
        }
        rest.writeBuffer(&piece)
        guard rest.readableBytes <= Record.longestFields + 32 else {
            throw damage("a record of size \(header.size)", "a longer one")
        }
    }

    private func move(_ count: Int, from source: inout ByteBuffer, to target: inout ByteBuffer) {
        if var part = source.readSlice(length: min(count, source.readableBytes)) {
            target.writeBuffer(&part)
        }
    }

    private func damage(_ expected: String, _ found: String) -> NeedleError {
        .invalid(
            "volume \(volume.id): received needle \(hex(header.id)) is damaged: expected "
                + "\(expected), found \(found); check it on the source server")
    }

    /// Verifies and returns the record once all its bytes have arrived.
    package func finish() throws(NeedleError) -> ReceivedRecord {
        let hasFields = version > 1 && header.size > 0
        let length = dataLength ?? 0
        let fieldsLength = hasFields ? Int(header.size) - 4 - Int(length) : 0
        let came = spool?.length ?? UInt64(data.readableBytes)
        guard dataLength != nil, came == length,
            rest.readableBytes >= fieldsLength + Record.footerLength(version),
            let bytes = rest.getSlice(at: rest.readerIndex, length: fieldsLength),
            let stored = rest.getInteger(at: rest.readerIndex + fieldsLength, as: UInt32.self)
        else { throw damage("a record of size \(header.size)", "a part of it") }
        guard header.size > 0 else {
            return ReceivedRecord(key: header.id, cookie: header.cookie, change: emptiness)
        }
        guard let fields = RecordFields(bytes) else {
            throw damage("fields that fit size \(header.size)", "fields that run past it")
        }
        if spool == nil, Record.isEmptyFile(data, fields), stored == Record.emptyFileChecksum {
            return ReceivedRecord(
                key: header.id, cookie: header.cookie,
                change: .write(NeedleContent(body: .bytes(ByteBuffer()))))
        }
        let body = spool.map { NeedleContent.Body.spool($0) } ?? .bytes(data)
        let checksum = body.checksum
        guard Record.isRight(stored: stored, for: checksum) else {
            throw damage("checksum \(hex(stored))", hex(checksum))
        }
        var content = NeedleContent(body: body, fields: fields)
        content.checksum = checksum
        return ReceivedRecord(key: header.id, cookie: header.cookie, change: .write(content))
    }

    /// The change that a record without data stands for: a delete, or the write of an empty file.
    ///
    /// Only the metadata CRC, which weed stores in the padding, tells the two
    /// apart.
    private var emptiness: ReceivedRecord.Change {
        let length = Record.footerLength(version)
        var covered = ByteBuffer()
        covered.writeMultipleIntegers(header.cookie, header.id, header.size)
        guard var footer = rest.getSlice(at: rest.readerIndex, length: length),
            let metaCRC = rest.getInteger(at: rest.readerIndex + length, as: UInt32.self)
        else { return .deleteOrEmpty }
        covered.writeBuffer(&footer)
        let crc = CRC32C.checksum(covered.readableBytesSpan)
        if metaCRC == Record.metaCRC(crc: crc, isDelete: true, room: 4) { return .delete }
        guard metaCRC == Record.metaCRC(crc: crc, isDelete: false, room: 4) else {
            return .deleteOrEmpty
        }
        return .write(NeedleContent(body: .bytes(ByteBuffer())))
    }
}

extension Volume {
    /// Applies the records in order.
    ///
    /// Calls `completion` once, with the first error if any, when all changes are as durable as the
    /// store's sync mode requires. Deleting a missing file is not an error.
    /// ``ReceivedRecord/Change/deleteOrEmpty`` is applied as a delete.
    package func apply(
        _ records: [ReceivedRecord],
        completion: @escaping @Sendable (Result<Void, NeedleError>) -> Void
    ) {
        let responses = Outcomes(records.count, completion)
        for record in records {
            switch record.change {
            case .write(let content):
                write(record.key, cookie: record.cookie, content) { result in
                    responses.add(result.map { _ in })
                }
            case .delete, .deleteOrEmpty:
                delete(record.key, cookie: record.cookie) { result in
                    if case .failure(.notFound) = result { return responses.add(.success(())) }
                    responses.add(result.map { _ in })
                }
            }
        }
    }
}

/// Waits for a fixed number of results, then calls the completion with the first failure, if any.
private final class Outcomes: Sendable {
    private let state: Mutex<(missing: Int, result: Result<Void, NeedleError>)>
    private let completion: @Sendable (Result<Void, NeedleError>) -> Void

    init(_ count: Int, _ completion: @escaping @Sendable (Result<Void, NeedleError>) -> Void) {
        state = Mutex((count, .success(())))
        self.completion = completion
        if count == 0 { completion(.success(())) }
    }

    func add(_ response: Result<Void, NeedleError>) {
        let result = state.withLock { state -> Result<Void, NeedleError>? in
            if case .success = state.result { state.result = response }
            state.missing -= 1
            return state.missing == 0 ? state.result : nil
        }
        if let result { completion(result) }
    }
}
