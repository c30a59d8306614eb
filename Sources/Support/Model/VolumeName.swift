/// The base name of a volume's files: `<id>` or `<collection>_<id>`.
public struct VolumeName: Sendable, Hashable, CustomStringConvertible {
    /// The collection; empty for the default one.
    public let collection: String
    /// The volume's number.
    public let id: VolumeID

    /// Creates a name from its parts.
    public init(collection: String, id: VolumeID) {
        self.collection = collection
        self.id = id
    }

    /// Parses a file name without its extension, splitting at the last underscore.
    ///
    /// Returns `nil` if nothing precedes that underscore, or if the id is not a canonical decimal.
    public init?(baseName: String) {
        let digits: Substring
        if let underscore = baseName.utf8.lastIndex(of: UInt8(ascii: "_")) {
            guard underscore > baseName.startIndex else { return nil }
            collection = String(decoding: baseName.utf8[..<underscore], as: UTF8.self)
            digits = Substring(baseName.utf8[baseName.utf8.index(after: underscore)...])
        } else {
            collection = ""
            digits = baseName[...]
        }
        // The id must round-trip: a file named `007` does not belong to volume 7.
        guard let id = VolumeID(digits), "\(id)" == digits else { return nil }
        self.id = id
    }

    /// Whether both name the same files: collections are compared by their bytes.
    public static func == (left: Self, right: Self) -> Bool {
        left.id == right.id && left.collection.isExactly(right.collection)
    }

    /// The base name.
    public var description: String { collection.isEmpty ? "\(id)" : "\(collection)_\(id)" }

    /// Returns whether a collection name can be part of a file name.
    ///
    /// The name must have at most 200 bytes, and no slash, backslash, control character or leading
    /// dot. As an exception, a leading dot may be followed by a Unicode combining mark, because
    /// stored volumes can have such names, and must still open.
    public static func isValid(collection: String) -> Bool {
        collection.utf8.count <= 200 && !collection.hasPrefix(".")
            && collection.unicodeScalars.allSatisfy {
                $0.value >= 0x20 && $0.value != 0x7f && $0 != "/" && $0 != "\\"
            }
    }

    /// Like ``isValid(collection:)``, but for new volumes: every leading dot is rejected.
    package static func isCreatable(collection: String) -> Bool {
        isValid(collection: collection) && collection.utf8.first != UInt8(ascii: ".")
    }
}
