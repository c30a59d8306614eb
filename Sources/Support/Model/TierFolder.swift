/// The folder in the bucket that holds one tiered volume's base, as parts named
/// `weed/<volume>/<encoding>/<number>`.
///
/// The name leaves out the collection, which can be renamed.
package struct TierFolder: Sendable, Hashable {
    package static let root = "weed/"
    package static let pruneAdvice = "the objects stay in the bucket until `weed tier prune`"
    /// The number of parts that six digits can name.
    package static let partLimit: UInt64 = 1_000_000

    package let volume: VolumeID
    package let encoding: EncodingID

    package init(volume: VolumeID, encoding: EncodingID) {
        self.volume = volume
        self.encoding = encoding
    }

    /// Returns the folder and the number of a part, or `nil` for a key that weed would not write.
    package static func parse(_ key: String) -> (folder: TierFolder, part: UInt64)? {
        let words = key.split(separator: "/" as Character)
        guard words.count == 4, let volume = VolumeID(words[1]),
            let encoding = EncodingID(words[2], radix: 16),
            let part = UInt64(words[3]), part < partLimit
        else { return nil }
        let folder = TierFolder(volume: volume, encoding: encoding)
        return folder.key(ofPart: part) == key ? (folder, part) : nil
    }

    package var prefix: String { "\(Self.root)\(volume)/\(Encoding.name(of: encoding))/" }

    package func key(ofPart number: UInt64) -> String {
        // Adding the limit and dropping the leading 1 pads the number to six digits.
        prefix + String(Self.partLimit + number).dropFirst()
    }
}
