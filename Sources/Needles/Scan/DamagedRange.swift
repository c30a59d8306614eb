import Model

/// A range of a data file that is not a valid record, as ``RecordCursor`` has classified it.
struct DamagedRange {
    enum Kind {
        /// One write or delete whose key and length could be reconstructed.
        case record(DamagedRecord)
        /// Bytes that may have held any number of writes and deletes.
        case gap
        /// The last bytes, which an interrupted write explains; the file may end within a record.
        case torn(isCutShort: Bool)
        /// Preallocated zeros up to the end.
        case zeros
    }

    var range: Range<UInt64>
    /// A description of the invalid bytes.
    let reason: String
    var kind: Kind
    /// Whether the range begins with an unsynced, torn record that still has its header.
    var beginsWithTornRecord = false
    /// The offsets of the unsynced, torn records in the range whose data checksum still matches.
    var tornWithIntactData: [UInt64] = []

    /// The damaged record, if the range is one.
    var record: DamagedRecord? { if case .record(let record) = kind { record } else { nil } }

    /// The damaged record, if its metadata CRC proves that no other key is affected.
    var confirmedRecord: DamagedRecord? { record?.isKeyConfirmed == true ? record : nil }

    /// Returns the error to throw if the caller cannot skip this damage.
    func error(in volume: VolumeID, advice: String? = nil) -> NeedleError {
        .damaged(
            volume, offset: range.lowerBound, expected: "a needle",
            found: advice.map { "\(reason); \($0)" } ?? reason)
    }
}
