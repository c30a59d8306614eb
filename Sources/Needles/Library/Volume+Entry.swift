import Bytes
import FoundationEssentials
public import Model

extension Volume {
    /// The optional fields that are stored with a value.
    public struct Metadata: Sendable, Equatable {
        /// A file name, at most 255 bytes.
        public var name: String?
        /// A media type, at most 255 bytes.
        public var contentType: String?
        /// Custom name-value pairs, at most 65,535 bytes as JSON.
        ///
        /// A server sends them as HTTP headers.
        public var attributes: [String: String]
        /// The modification time in Unix seconds, below 2⁴⁰; `nil` stores the time of the write.
        public var lastModified: UInt64?
        /// How long after the write the value expires.
        public var timeToLive: TimeToLive
        /// Whether the value is already gzip-compressed; setting this does not compress it.
        public var isCompressed: Bool

        /// Metadata with the given fields.
        public init(
            name: String? = nil, contentType: String? = nil, attributes: [String: String] = [:],
            lastModified: UInt64? = nil, timeToLive: TimeToLive = .none, isCompressed: Bool = false
        ) {
            self.name = name
            self.contentType = contentType
            self.attributes = attributes
            self.lastModified = lastModified
            self.timeToLive = timeToLive
            self.isCompressed = isCompressed
        }

        /// Extracts a needle's metadata, ignoring attributes that are not a JSON object of strings.
        init(_ needle: StoredNeedle) {
            let attributes = needle.pairs.flatMap {
                try? JSONDecoder().decode([String: String].self, from: Data($0.readableBytesView))
            }
            self.init(
                name: needle.name.map { String(buffer: $0) },
                contentType: needle.mime.map { String(buffer: $0) }, attributes: attributes ?? [:],
                lastModified: needle.lastModified, timeToLive: needle.ttl,
                isCompressed: needle.isCompressed)
        }

        var isEmpty: Bool {
            name == nil && contentType == nil && attributes.isEmpty && lastModified == nil
                && timeToLive == .none && !isCompressed
        }

        /// Throws unless a value of `length` bytes can be stored with this metadata.
        func checkValue(length: Int, key: NeedleKey, cookie: UInt32) throws(NeedleError) {
            guard key != 0 || cookie != 0 else {
                throw .invalid("key 0 cannot be stored without a cookie: use a nonzero key")
            }
            guard length <= Record.largestSize else {
                throw .invalid("a value of \(length) bytes exceeds the limit of 2 GiB: split it")
            }
            guard length > 0 || isEmpty else {
                throw .invalid("an empty value cannot have metadata")
            }
        }

        /// Returns the content to write; throws if a field cannot be stored in full.
        func content(_ body: NeedleContent.Body) throws(NeedleError) -> NeedleContent {
            var content = NeedleContent(body: body, name: name, mime: contentType)
            if !attributes.isEmpty {
                let encoder = JSONEncoder()
                encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
                guard let json = try? encoder.encode(attributes) else {
                    preconditionFailure("JSON can hold any strings")
                }
                content.pairs = String(decoding: json, as: UTF8.self)
            }
            try Metadata.check("name", name, limit: Record.longestText)
            try Metadata.check("contentType", contentType, limit: Record.longestText)
            try Metadata.check("attributes", content.pairs, limit: Record.longestPairs)
            if let lastModified, lastModified >> 40 > 0 {
                throw .invalid("metadata: lastModified is \(lastModified), expected Unix seconds")
            }
            content.lastModified = lastModified
            content.ttl = timeToLive
            content.isCompressed = isCompressed
            return content
        }

        private static func check(_ field: String, _ text: String?, limit: Int) throws(NeedleError)
        {
            guard let count = text?.utf8.count, count > limit else { return }
            throw .invalid("metadata: \(count) bytes of \(field) exceed the limit of \(limit)")
        }
    }

    /// A value with its key and metadata.
    public struct Entry: Sendable, Equatable {
        /// The key.
        public let key: NeedleKey
        /// The cookie that the value was stored with.
        public let cookie: UInt32
        /// The stored bytes, whose checksum has been verified.
        public let value: [UInt8]
        /// The metadata; `isCompressed` describes ``value``, so it is false after decompression.
        public let metadata: Metadata
        /// Whether the value is a chunk manifest: the list of chunks into which `weed upload` split
        /// a large file.
        public let isChunkManifest: Bool

        init(_ loaded: LoadedValue, decompressed: Bool) {
            let needle = loaded.needle
            var metadata = Metadata(needle)
            if decompressed { metadata.isCompressed = false }
            key = needle.id
            cookie = needle.cookie
            value = loaded.bytes
            self.metadata = metadata
            isChunkManifest = needle.isChunkManifest
        }
    }
}

extension StoredNeedle {
    /// Reads the whole value into memory, blocking on the disk.
    ///
    /// With `decompressing`, a gzip-compressed value is inflated, up to the size limit of a stored
    /// value.
    func value(decompressing: Bool) throws(NeedleError) -> [UInt8] {
        guard decompressing, try holdsGzip() else {
            return Array(try body.read(at: 0, count: Int(length)).readableBytesView)
        }
        do {
            let inflater = try Inflater(body)
            var value: [UInt8] = []
            while case let piece = try inflater.next(limit: 1 << 20), piece.readableBytes > 0 {
                guard inflater.position <= Record.largestSize else {
                    throw InflateError.tooLarge(limit: Record.largestSize)
                }
                value += piece.readableBytesView
            }
            return value
        } catch let error as NeedleError {
            throw error
        } catch {
            let reason = (error as? InflateError)?.reason ?? "\(error)"
            throw .invalid("key \(id): \(reason); read it without decompressing")
        }
    }
}
