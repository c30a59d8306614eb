import Bytes
package import Model
import Locks

/// Folds words into 64 bits with the SplitMix64 step.
///
/// The resulting hashes are stored and compared between releases, so the algorithm must never
/// change (`docs/internals/format.md`, fingerprints).
struct Mixer {
    private(set) var value: UInt64 = 0

    mutating func add(_ word: UInt64) {
        var mixed = (value ^ word) &+ 0x9e37_79b9_7f4a_7c15
        mixed = (mixed ^ mixed >> 30) &* 0xbf58_476d_1ce4_e5b9
        mixed = (mixed ^ mixed >> 27) &* 0x94d0_49bb_1331_11eb
        value = mixed ^ mixed >> 31
    }

    /// Adds the length, then each group of up to eight bytes as a big-endian number.
    @inline(__always)
    mutating func add(text bytes: RawSpan) {
        add(UInt64(bytes.byteCount))
        var place = 0
        while place < bytes.byteCount {
            let end = min(place + 8, bytes.byteCount)
            add(bytes.bigEndianNumber(in: place..<end))
            place = end
        }
    }

    /// Adds a text; `nil` hashes like an empty one.
    @inline(__always)
    mutating func add(text buffer: ByteBuffer?) {
        guard let buffer else { return add(0) }
        add(text: buffer.readableBytesSpan)
    }

    /// Adds a text; `nil` hashes like an empty one.
    mutating func add(text string: String?) {
        guard var string else { return add(0) }
        string.withUTF8 { add(text: unsafe UnsafeRawBufferPointer($0).bytes) }
    }
}

/// The inputs of a file's fingerprint, except for its name, content type and custom metadata
/// (`pairs`).
///
/// A fingerprint is a 64-bit hash of content and metadata by which replicas compare a file.
struct FingerprintInput {
    var key: NeedleKey
    var cookie: UInt32
    var length: UInt64
    var checksum: UInt32
    var flags = Record.Flags()
    var ttl = TimeToLive.none
    /// The last-modified time, which is hashed only if the file has a TTL.
    ///
    /// Storing the same bytes again renews the TTL, and a replica that missed the renewal must have
    /// a different fingerprint.
    var lastModified: UInt64?

    /// The fingerprint of a file without name, content type and pairs.
    var bareFingerprint: UInt64 { fingerprint(addingTexts: Self.addEmptyTexts) }

    private static func addEmptyTexts(to mixer: inout Mixer) { for _ in 0..<3 { mixer.add(0) } }

    /// Returns the fingerprint; `addTexts` adds the name, the content type and the pairs.
    @inline(__always)
    func fingerprint(addingTexts addTexts: (inout Mixer) -> Void) -> UInt64 {
        // An empty file is stored without metadata, so only its key and cookie affect the hash.
        let isEmpty = length == 0
        let kind = flags.intersection([.compressed, .chunkManifest]).rawValue
        var mixer = Mixer()
        mixer.add(key)
        mixer.add(UInt64(cookie) << 32 | UInt64(isEmpty ? 0 : checksum))
        mixer.add(length << 8 | UInt64(isEmpty ? 0 : kind))
        mixer.add(isEmpty ? 0 : ttl.seconds)
        // A record stores only five bytes of the last-modified time.
        mixer.add(isEmpty || ttl.isNone ? 0 : (lastModified ?? 0) & (1 << 40 - 1))
        if isEmpty { Self.addEmptyTexts(to: &mixer) } else { addTexts(&mixer) }
        return mixer.value == 0 || mixer.value == KeyState.unknownFingerprint ? 1 : mixer.value
    }
}

extension Volume {
    /// Returns the fingerprint that `content` will have in a volume with the given TTL and format
    /// version.
    ///
    /// `checksum` is the CRC-32C of the body. `second` is the time of the write, and the default
    /// for the last-modified time. Format version 1 stores no metadata, so none is hashed.
    package static func fingerprint(
        key: NeedleKey, cookie: UInt32, content: NeedleContent, checksum: UInt32,
        volumeTTL: TimeToLive = .none, version: UInt8 = 3, second: UInt64 = 0
    ) -> UInt64 {
        var input = FingerprintInput(
            key: key, cookie: cookie, length: content.body.length, checksum: checksum)
        guard version >= 2 else { return input.bareFingerprint }
        if content.isCompressed { input.flags.insert(.compressed) }
        if content.isChunkManifest { input.flags.insert(.chunkManifest) }
        input.ttl = content.ttl.isNone ? volumeTTL : content.ttl
        input.lastModified = content.lastModified ?? (content.verbatim == nil ? second : nil)
        if let stored = content.verbatim?.fields { return input.fingerprint(text: stored) }
        return input.fingerprint {
            $0.add(text: content.storedName)
            $0.add(text: content.storedMime)
            $0.add(text: content.storedPairs)
        }
    }

    /// Returns the fingerprint that `content` will have in this volume, using the volume's own TTL
    /// and format.
    ///
    /// The time of the write is not known here. So if a TTL applies, `content` must either have its
    /// last-modified time set or have been copied from a record.
    package func fingerprint(key: NeedleKey, cookie: UInt32, content: NeedleContent) -> UInt64 {
        let block = state.withLock { $0.generation.data.superBlock }
        return Volume.fingerprint(
            key: key, cookie: cookie, content: content,
            checksum: content.checksum ?? content.body.checksum, volumeTTL: block.ttl,
            version: block.version)
    }

    /// The fingerprint of a file that was read from this volume.
    package func fingerprint(of needle: StoredNeedle) -> UInt64 {
        state.withLock { $0.generation.data }.summary(of: needle).fingerprint
    }
}

extension FingerprintInput {
    /// The fingerprint of a file with the name, content type and pairs of `fields`.
    @inline(__always)
    func fingerprint(text fields: RecordFields) -> UInt64 {
        fingerprint {
            $0.add(text: fields.name)
            $0.add(text: fields.mime)
            $0.add(text: fields.pairs)
        }
    }
}

extension StoredNeedle {
    /// A nonzero hash of the name, content type, custom metadata, and gzip and manifest flags.
    ///
    /// Unlike the fingerprint, it does not depend on the volume. It must stay the same across
    /// releases.
    package var metadataDigest: UInt64 {
        var mixer = Mixer()
        mixer.add((isCompressed ? 1 : 0) | (isChunkManifest ? 2 : 0))
        for text in [name, mime, pairs] { mixer.add(text: text) }
        return max(1, mixer.value)
    }
}
