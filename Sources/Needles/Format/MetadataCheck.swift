/// The 23 bits of a record's metadata CRC that its index entry repeats.
///
/// The padding may have room for only one byte of that CRC, and a mismatch there may be another
/// program's padding. The index knows what the record was, so any mismatch with it is damage.
struct MetadataCheck: Equatable {
    /// The bits of an entry's first word that hold the check; the one between them marks a delete.
    static let mask: UInt32 = 0xfe_ffff
    /// The value of an entry whose record was not read when it was indexed.
    static let unknown = MetadataCheck(bits: 0)

    let bits: UInt32

    init(bits: UInt32) { self.bits = bits & Self.mask }

    /// `crc` covers everything of a record but its data and padding.
    init(crc: UInt32) { bits = max(1, crc & Self.mask) }

    /// Returns whether both are known, and differ.
    func contradicts(_ other: MetadataCheck) -> Bool {
        bits != other.bits && bits != 0 && other.bits != 0
    }

    /// A check that the record does not match, so that reading it fails.
    var spoiled: MetadataCheck { MetadataCheck(crc: bits ^ 2) }
}
