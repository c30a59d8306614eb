import Model

/// Stores drains and notes as the replica sets of volumes that cannot exist, as 0.7 does.
///
/// The drains have the highest volume id, and the notes the next lower ones.
enum ReservedIDs {
    static let drains = VolumeID.max

    /// The number of a note's bytes in each mark.
    ///
    /// A replica set is sorted, so the two highest bytes of a mark hold its position. The first mark
    /// is the note's length.
    private static let bytesPerMark = 6

    static func id(of note: MasterNote) -> VolumeID { drains - note.rawValue }

    /// Returns the command that a stored replica set stands for.
    static func command(setting id: VolumeID, to marks: [DirectoryID]) -> MasterCommand {
        if id == drains { return .setDrains(marks) }
        guard let note = MasterNote(rawValue: drains - id) else {
            return .setLegacyMembers(id, marks)
        }
        return .setNote(note, bytes(in: marks))
    }

    static func marks(for note: [UInt8]) -> [DirectoryID] {
        guard !note.isEmpty else { return [] }
        var marks = [DirectoryID(bits: UInt64(note.count))]
        for start in stride(from: 0, to: note.count, by: bytesPerMark) {
            var bits = UInt64(marks.count)
            for index in start..<start + bytesPerMark {
                bits = bits << 8 | UInt64(index < note.count ? note[index] : 0)
            }
            marks.append(DirectoryID(bits: bits))
        }
        return marks
    }

    /// Returns the bytes of a note, which are empty if it is missing or malformed.
    private static func bytes(in marks: [DirectoryID]) -> [UInt8] {
        guard let length = marks.first?.bits else { return [] }
        let bytes = marks.dropFirst().flatMap { mark in
            (0..<bytesPerMark).reversed().map {
                UInt8(truncatingIfNeeded: mark.bits >> UInt64(8 * $0))
            }
        }
        return length <= bytes.count ? Array(bytes.prefix(Int(length))) : []
    }
}
