import Bytes
import Model
import Platform

extension Record {
    /// The ASCII text "LOST", which begins and ends the data of a lost file's ``Envelope``.
    ///
    /// It keeps any sector of the envelope from being all zeros, which would look like a torn
    /// write.
    fileprivate static let lostMagic: UInt32 = 0x4c4f_5354
    fileprivate static let lostLength = 24

    /// Appends an ``Envelope`` for a lost file: a file of which no replica has an intact record.
    ///
    /// Its data is the file's fingerprint, the hash by which replicas compare the file.
    ///
    /// - Returns: The size field of the record.
    static func encodeLost(
        key: NeedleKey, cookie: UInt32, fingerprint: UInt64, version: UInt8, now: UInt64,
        into buffer: inout ByteBuffer
    ) -> UInt32 {
        var data = ByteBuffer()
        data.writeMultipleIntegers(lostMagic, fingerprint, ~fingerprint, lostMagic)
        let envelope = Envelope(
            key: key, cookie: cookie, dataLength: UInt32(lostLength), version: version)
        buffer.writeImmutableBuffer(envelope.head)
        buffer.writeImmutableBuffer(data)
        buffer.writeImmutableBuffer(
            envelope.trailer(dataChecksum: CRC32C.checksum(data.readableBytesSpan), time: now))
        return envelope.header.size
    }
}

extension DataFile {
    /// Returns the fingerprint stored in a lost file's envelope, or `nil` for any other record.
    func lostFingerprint(in frame: RecordFrame) throws(NeedleError) -> UInt64? {
        guard frame.hasMetaCRC, frame.data.count == Record.lostLength else { return nil }
        var data = try readBuffer(file, at: frame.data.lowerBound, count: Record.lostLength)
        guard
            let (first, fingerprint, inverse, last) = data.readMultipleIntegers(
                as: (UInt32, UInt64, UInt64, UInt32).self),
            first == Record.lostMagic, last == Record.lostMagic, inverse == ~fingerprint
        else { return nil }
        return fingerprint
    }
}
