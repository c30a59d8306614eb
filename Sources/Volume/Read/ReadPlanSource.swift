import Bytes
import Images
import Model
import Needles

extension ReadPlan {
    /// The representation of a file to send: as stored, decompressed, resized, or assembled from
    /// chunks.
    struct Source {
        let content: ReadContent
        /// Whether the content is sent with `Content-Encoding: gzip`.
        var isGzip = false
        /// The list of chunks, if the file is stored as several smaller files.
        var manifest: ChunkManifest?
        /// The image format, if the content is a resized image.
        var format: ImageFormat?

        init(_ resized: ResizedImage) {
            content = .bytes(resized.image.bytes)
            manifest = resized.manifest
            format = resized.format
        }

        /// Chooses the representation of a needle; with `isPacked`, gzip data stays compressed.
        ///
        /// Returns `nil` if this needs a worker thread and `mayBlock` is false.
        init?(
            _ needle: StoredNeedle, id: FileID, _ ask: ReadRequest, isPacked: Bool, mayBlock: Bool,
            isLean: Bool = false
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
                // The upload was mislabelled as gzip, so return it unchanged.
                content = ReadContent(needle.body)
                return
            }
            if isPacked {
                content = ReadContent(needle.body)
                isGzip = true
                return
            }
            let limit = isLean ? DownloadMemory.leanBytes : heldBytes
            guard let unpacked = try Source.unpack(needle.body, upTo: limit, mayBlock: mayBlock)
            else {
                return nil
            }
            content = unpacked
        }

        private static func unpack(
            _ body: StoredNeedle.Body, upTo limit: Int, mayBlock: Bool
        ) throws -> ReadContent? {
            if mayBlock {
                return switch try Inflater.measure(body, keep: limit) {
                case .bytes(let bytes): .bytes(bytes)
                case .length(let length): .inflated(body, length: length)
                }
            }
            guard body.length <= UInt64(inlineStoredBytes) else { return nil }
            let inline = min(limit, inlineUnpackedBytes)
            let bytes = try Inflater(body).next(limit: inline + 1)
            return bytes.readableBytes <= inline ? .bytes(bytes) : nil
        }
    }
}
