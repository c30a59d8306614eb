import BucketMessages
import Buckets
import Bytes
import Digests
import Images
import Model
import Sockets

/// What the image parameters of a get make of an object.
enum Thumbnail {
    /// The image, with a record that describes it in place of the object's.
    case made(NameRecord, ByteBuffer)
    /// The object is no image, needs no change, or cannot be changed.
    ///
    /// With `isTemporary`, a later attempt may succeed, so caches must not keep the response.
    case asStored(isTemporary: Bool)

    init(
        of record: NameRecord, in bucket: BucketHandle, _ resize: Resize, _ images: ImageProcessor,
        for caller: ImageCaller, on loop: Loop
    ) async throws {
        // A read returns at most one chunk, and the image worker then asks for the rest of its range.
        @Sendable func read(_ range: Range<UInt64>) async throws -> ByteBuffer {
            try await ObjectReader(range, of: record, in: bucket).next() ?? ByteBuffer()
        }
        // The first twelve bytes tell an image's format, whatever its name or type says.
        guard let file = record.extents.first?.first,
            let format = ImageFormat(
                signature: Array(try await read(0..<min(record.contentSize, 12)).readableBytesView))
        else {
            self = .asStored(isTemporary: false)
            return
        }
        let source = ImageSource(
            name: "\(bucket.name)/\(PercentEncoding.path(record.name))", length: record.contentSize
        ) { range, deliver in
            loop.spawn {
                do { deliver(.success(try await read(range))) } catch { deliver(.failure(error)) }
            }
        }
        // The record's tag changes with each put, so the cache never serves an earlier version.
        // The other fields tell the versions of a file by id apart, and say nothing here.
        let version = ImageVersion(file: file, checksum: 0, writtenAt: record.tag, isChunked: false)
        let outcome = await withCheckedContinuation { waiter in
            images.submit(.resize(resize, format), source: source, version: version, for: caller) {
                waiter.resume(returning: $0)
            }
        }
        switch outcome {
        case .changed(let image):
            // Conditions and ranges work on a record, so the image gets one with its ETag and size.
            // Nothing reads the extent, which only carries that size.
            var description = record
            description.etag = ETag(md5: HashFunction.md5.digest(image.bytes.readableBytesSpan))
            description.extents = [Extent(first: file, chunkBits: 0)]
            description.extents[0].size = UInt32(image.bytes.readableBytes)
            description.metadata.checksum = nil
            description.metadata.clientHeaders =
                record.metadata.clientHeaders.filter { $0.name != "content-type" }
                + [ObjectHeader("content-type", format.mediaType)]
            self = .made(description, image.bytes)
        case .unchanged: self = .asStored(isTemporary: false)
        case .failed(let failure): self = .asStored(isTemporary: failure.isTransient)
        case .unreadable(let error): throw error
        case .busy where caller.hasLeft(): throw S3Error.clientHasLeft
        case .busy: throw S3Error(.slowDown, "too many images are waiting to be resized")
        }
    }
}
