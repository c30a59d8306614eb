import Bytes
import HTTPServer
import Images
import Model
import Needles
import Sockets

/// Rotates uploaded JPEG files upright, for `-images.fix.orientation`.
///
/// Only the server that receives the client's upload rotates it, before replication. Replicas are
/// therefore identical regardless of their flags and libvips versions.
extension UploadContext {
    /// Whether an upload is eligible for rotation.
    ///
    /// Uploads from a SeaweedFS filer, which carry an `Idempotency-Key`, are not rotated. The filer
    /// splits files into chunks and records their sizes, and a chunk may be only part of an image.
    func needsOrientation(_ upload: PreparedUpload, _ part: MultipartHeaders) -> Bool {
        handler.configuration.fixesOrientation && !head.isReplicate && !head.isChunkManifest
            && !upload.content.isCompressed && !part.hasIdempotencyKey
            && UploadRules.isJPEG(name: upload.sentName, mime: upload.sentMime)
    }

    /// Stores an upload upright, or unchanged if rotation fails; called on the event loop.
    func writeUpright(_ upload: PreparedUpload, for client: ChangeClient) {
        guard let images = handler.images else { return write(upload, for: client) }
        let loop = exchange.loop
        let pool = handler.directories[volume].disk
        let body = upload.content.body
        let source = ImageSource(head.fileID, length: body.length, on: loop) {
            switch body {
            case .bytes(let bytes): StoredReader(.bytes(bytes), pool: pool, on: loop)
            case .spool(let spool): SpoolReader(spool, pool: pool, on: loop)
            }
        }
        let finish = loop.returning { [self] (outcome: ImageOutcome) in
            switch outcome {
            case .changed(let image)
            where image.bytes.readableBytes <= handler.configuration.fileSizeLimit:
                write(PreparedUpload(upload, replacingBody: image.bytes), for: client)
            case .changed, .unchanged, .failed: write(upload, for: client)
            case .unreadable(let error): fail(error as? NeedleError ?? .closed(volume.id))
            case .busy:
                handler.respond(
                    exchange, to: request, 503,
                    error: "too many images are waiting to be processed, try again", retryAfter: 1)
                release()
            }
        }
        images.submit(.fixOrientation, source: source, version: nil, then: finish)
    }
}

extension UploadRules {
    /// Whether the name or the type of an upload says that it is a JPEG.
    static func isJPEG(name: String, mime: String) -> Bool {
        let name = name.lowercased()
        return name.hasSuffix(".jpg") || name.hasSuffix(".jpeg")
            || mime.lowercased().hasPrefix("image/jpeg")
    }
}
