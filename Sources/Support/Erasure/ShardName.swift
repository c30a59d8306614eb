package import Model

/// The name of a shard's file: `<volume>.<encoding>.s<NN>`.
package struct ShardName: Sendable, Hashable {
    private static let temporarySuffix = ".tmp"

    package let id: ShardID
    package let collection: String

    package init(_ id: ShardID, collection: String) {
        self.id = id
        self.collection = collection
    }

    /// Parses ``fileName``; returns `nil` for any other spelling.
    package init?(fileName: String) {
        let bytes = fileName.utf8
        guard bytes.suffix(4).starts(with: ".s".utf8),
            let number = UInt8(Self.text(bytes.suffix(2))), number < ShardRatio.totalLimit,
            let encoding = EncodingID(Self.text(bytes.dropLast(4).suffix(16)), radix: 16),
            let volume = VolumeName(baseName: Self.text(bytes.dropLast(4 + 17))), encoding != 0,
            VolumeName.isValid(collection: volume.collection)
        else { return nil }
        let id = ShardID(volume: volume.id, encoding: encoding, number: Int(number))
        self.init(id, collection: volume.collection)
        guard self.fileName.utf8.elementsEqual(bytes) else { return nil }
    }

    package var fileName: String {
        "\(VolumeName(collection: collection, id: id.volume)).\(Encoding.name(of: id.encoding))"
            + ".s\(id.number / 10)\(id.number % 10)"
    }

    /// Returns the name under which one attempt writes the shard.
    package func temporaryName(attempt: UInt64) -> String {
        "\(fileName).\(Encoding.name(of: attempt))\(Self.temporarySuffix)"
    }

    /// Returns whether a name has the form of ``temporaryName(attempt:)``.
    package static func isTemporary(_ name: String) -> Bool {
        name.hasSuffix(temporarySuffix)
            && ShardName(fileName: text(name.utf8.dropLast(17 + temporarySuffix.count))) != nil
    }

    private static func text(_ bytes: Substring.UTF8View) -> String {
        String(decoding: bytes, as: UTF8.self)
    }
}
