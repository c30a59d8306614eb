public import FoundationEssentials

/// A key of a ``BlobStore``, which has 1 to 1,024 bytes: a string as UTF-8, or any bytes.
///
/// Keys are equal and ordered by their bytes, so two spellings of an accented letter differ.
public protocol BlobKey {
    /// The bytes of the key.
    var keyBytes: [UInt8] { get }
}

extension String: BlobKey {
    /// The string as UTF-8.
    public var keyBytes: [UInt8] { Array(utf8) }
}

extension Substring: BlobKey {
    /// The string as UTF-8.
    public var keyBytes: [UInt8] { Array(utf8) }
}

extension [UInt8]: BlobKey {
    /// The array itself.
    public var keyBytes: [UInt8] { self }
}

extension Data: BlobKey {
    /// A copy of the bytes.
    public var keyBytes: [UInt8] { Array(self) }
}
