internal import Bytes
import Images
internal import Model
internal import Needles

extension ReadPlan {
    /// What is sent of a stored file: the bytes as they are, unpacked, or put together from chunks.
    struct Source {
        /// The bytes.
        let content: ReadContent
        /// They are gzip and said to be.
        var isGzip = false
        /// The manifest that describes them.
        var manifest: ChunkManifest?
        /// Their format, if they are an image that was made of the stored file.
        var format: ImageFormat?

        /// An image that was made of the stored file.
        init(_ resized: ResizedImage) {
            content = .bytes(resized.image.bytes)
            manifest = resized.manifest
            format = resized.format
        }

        /// Finds out.
        ///
        /// `isPacked`: what is stored as gzip is sent so. `nil`: that takes a read thread, and `mayBlock`
        /// says this is none.
        init?(
            _ needle: StoredNeedle, id: FileID, _ ask: ReadRequest, isPacked: Bool, mayBlock: Bool
        ) throws {
            if needle.isChunkManifest, !(ask.query?.wantsManifest ?? false) {
                guard mayBlock else { return nil }
                if let manifest = try ChunkManifest.read(needle, id: id) {
                    content = .chunks(manifest)
                    self.manifest = manifest
                    return
                }
            }
            guard needle.isCompressed else {
                content = ReadContent(needle.body)
                return
            }
            if case .file = needle.body, !mayBlock { return nil }
            let front = try needle.body.read(at: 0, count: 2)
            guard Inflater.isGzip(front.readableBytesUInt8Span) else {
                // The writer said gzip and sent something else: it gets back what it sent.
                content = ReadContent(needle.body)
                return
            }
            if isPacked {
                content = ReadContent(needle.body)
                isGzip = true
                return
            }
            guard let unpacked = try Source.unpack(needle.body, mayBlock: mayBlock) else {
                return nil
            }
            content = unpacked
        }

        private static func unpack(
            _ body: StoredNeedle.Body, mayBlock: Bool
        ) throws -> ReadContent? {
            if mayBlock {
                return switch try Inflater.measure(body, keep: heldBytes) {
                case .bytes(let bytes): .bytes(bytes)
                case .length(let length): .inflated(body, length: length)
                }
            }
            guard body.length <= UInt64(inlineStoredBytes) else { return nil }
            let bytes = try Inflater(body).next(limit: inlineUnpackedBytes + 1)
            return bytes.readableBytes <= inlineUnpackedBytes ? .bytes(bytes) : nil
        }
    }
}
