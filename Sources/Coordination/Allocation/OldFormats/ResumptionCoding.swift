import Model
import ReplicaControl

/// Stores a ``Resumption`` as retired replicas of directories that do not exist, at the end of its row.
///
/// A release that does not know resumptions may have changed the row's roles. The entries are then no
/// longer last or complete, and count as retired replicas.
enum ResumptionCoding {
    /// The highest 16 bits of the last entry, which has the counts and a checksum in its other bits.
    private static let tag: UInt64 = 0x5253
    private static let multiplier: UInt64 = 0x9E37_79B9_7F4A_7C15

    static func entries(for resumption: Resumption) -> [CatalogReplica] {
        var words = [resumption.epoch] + resumption.late.map(\.bits) + resumption.dataFiles
        if let digest = resumption.digest { words += [digest.sum, digest.files] }
        var counts = UInt64(resumption.late.count << 8 | resumption.dataFiles.count << 1)
        if resumption.digest != nil { counts |= 1 }
        let last = tag << 48 | counts << 32 | checksum(of: words)
        return (masked(words) + [last]).map { CatalogReplica(DirectoryID(bits: $0), .retired) }
    }

    /// Removes and returns the resumption at the end of a row's entries, if there is a whole one.
    static func take(from replicas: inout [CatalogReplica]) -> Resumption? {
        guard let last = replicas.last?.directory.bits, last >> 48 == tag else { return nil }
        let lateCount = Int(last >> 40 & 0xFF)
        let fileCount = Int(last >> 33 & 0x7F)
        let hasDigest = last >> 32 & 1 == 1
        let count = 2 + lateCount + fileCount + (hasDigest ? 2 : 0)
        guard count <= replicas.count else { return nil }
        let words = masked(replicas.suffix(count).dropLast().map(\.directory.bits))
        var resumption = Resumption(
            late: words.dropFirst().prefix(lateCount).map(DirectoryID.init(bits:)), epoch: words[0],
            dataFiles: Array(words.dropFirst(1 + lateCount).prefix(fileCount)))
        if hasDigest {
            resumption.digest = ReplicaDigest(sum: words[count - 3], files: words[count - 2])
        }
        guard replicas.suffix(count).elementsEqual(entries(for: resumption)) else { return nil }
        replicas.removeLast(count)
        return resumption
    }

    /// Masks or unmasks words; a late replica's own mark would otherwise be listed as retired.
    private static func masked(_ words: [UInt64]) -> [UInt64] {
        zip(words, UInt64(1)...).map { word, position in word ^ (position &* multiplier) }
    }

    private static func checksum(of words: [UInt64]) -> UInt64 {
        words.reduce(tag) { ($0 &+ $1) &* multiplier } >> 32
    }
}
