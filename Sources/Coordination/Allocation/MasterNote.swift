package import Model

/// A small document in the Raft state, which masters of earlier releases keep without reading it.
///
/// A note is stored like the list of drains: as the entry of a reserved volume id in
/// ``LegacyMembership``, with its bytes packed into directory ids. Writing one therefore prevents
/// no rollback. A forced recovery of the masters clears all notes.
package enum MasterNote: UInt32, Sendable, CaseIterable {
    /// What is known of the other site of a mirror.
    case site = 1
    /// The results of backups.
    case backups = 2
    /// The S3 gateways that have reported.
    case gateways = 3

    /// The maximum size of a note in bytes.
    package static let sizeLimit = 128 << 10
    /// The number of a note's bytes in each 64-bit word.
    ///
    /// An entry is a sorted set of words, so the two highest bytes hold the word's position to keep
    /// the order. The first word holds the note's length.
    private static let bytesPerWord = 6

    /// The reserved volume id whose entry holds the note.
    private var id: VolumeID { LegacyMembership.drained - rawValue }

    /// Returns the command that replaces the note, or removes it if `bytes` is empty.
    package func command(writing bytes: [UInt8]) -> MasterCommand {
        precondition(bytes.count <= Self.sizeLimit, "note \(self) has \(bytes.count) bytes")
        guard !bytes.isEmpty else { return .setLegacyMembers(id, []) }
        var words = [DirectoryID(bits: UInt64(bytes.count))]
        for start in stride(from: 0, to: bytes.count, by: Self.bytesPerWord) {
            var word = UInt64(words.count)
            for index in start..<start + Self.bytesPerWord {
                word = word << 8 | UInt64(index < bytes.count ? bytes[index] : 0)
            }
            words.append(DirectoryID(bits: word))
        }
        return .setLegacyMembers(id, words)
    }

    /// Returns the note in its stored form, which is a cheap way to see whether it has changed.
    package func words(in state: MasterState) -> [DirectoryID] {
        state.legacyMembership.members[id] ?? []
    }

    /// Returns the note's bytes, which are empty if the note is missing or malformed.
    package func bytes(in state: MasterState) -> [UInt8] {
        let words = words(in: state)
        guard let length = words.first?.bits else { return [] }
        let bytes = words.dropFirst().flatMap { word in
            (0..<Self.bytesPerWord).reversed().map {
                UInt8(truncatingIfNeeded: word.bits >> UInt64(8 * $0))
            }
        }
        return length <= bytes.count ? Array(bytes.prefix(Int(length))) : []
    }
}
