import Bytes
import HTTPServer
import Images
import Model
import Needles
import Sockets

/// A resized image, which is sent in place of the stored file.
struct ResizedImage: Sendable {
    let image: EncodedImage
    let format: ImageFormat
    /// The list of chunks, if the original is a large file that is stored in chunks.
    let manifest: ChunkManifest?
}

/// Handles reads with image resize parameters.
///
/// The token, cookie, TTL, deletion and replica state have already been checked, so the image cache
/// cannot expose a file that a plain read would refuse.
extension ReadJob {
    /// Responds with the resized image, or with the stored file if it is not an image.
    func resize(_ needle: StoredNeedle, _ resize: Resize) {
        guard context.images != nil,
            !(needle.isChunkManifest && ask.query?.wantsManifest == true)
        else { return respondAsStored(needle) }
        let find = { @Sendable (mayBlock: Bool) in
            try ReadPlan.Source(needle, id: fileID, ask, isPacked: false, mayBlock: mayBlock)
        }
        if let source = try? find(false) { return chooseFormat(needle, source, resize) }
        exchange.loop.run({ try find(true) }, on: pool) { result in
            switch result {
            case .success(let source?): chooseFormat(needle, source, resize)
            case .success(nil): send(.failure(500))
            case .failure(let error): fail(error)
            }
        }
    }

    /// Returns the extension in the URL, or else that of the stored name.
    private func fileExtension(of needle: StoredNeedle, _ manifest: ChunkManifest?) -> Substring? {
        let stored = needle.name.map { String(decoding: $0.readableBytesView, as: UTF8.self) }
        for name in [UploadRules.baseName(request.decodedPath), manifest?.name, stored] {
            guard let name, let dot = name.lastIndex(of: ".") else { continue }
            return name[name.index(after: dot)...]
        }
        return nil
    }

    /// Resizes to the format that the extension names or, if it names none, to that of the content.
    private func chooseFormat(_ needle: StoredNeedle, _ source: ReadPlan.Source, _ resize: Resize) {
        let proceed = { (name: Substring) in
            guard let format = ImageFormat(extension: name) else { return respondAsStored(needle) }
            checkChunks(needle, source, resize, format)
        }
        if let name = fileExtension(of: needle, source.manifest),
            ImageFormat(extension: name) != nil
        {
            return proceed(name)
        }
        let count = Int(min(source.content.length, UInt64(ContentType.sniffBytes)))
        guard count > 0 else { return respondAsStored(needle) }
        let reader = source.content.makeReader(chunks, pool: pool, on: exchange.loop)
        reader.read(at: 0, count: count) { result in
            guard case .success(let bytes) = result else {
                return respondAsStored(needle, isTemporary: true)
            }
            let type = ContentType.sniff(bytes.readableBytesUInt8Span)
            proceed(type.hasPrefix("image/") ? type.dropFirst("image/".count) : "")
        }
    }

    /// Resizes after checking that all chunks exist, so that the cache does not serve deleted data.
    private func checkChunks(
        _ needle: StoredNeedle, _ source: ReadPlan.Source, _ resize: Resize, _ format: ImageFormat
    ) {
        guard let manifest = source.manifest else { return submit(needle, source, resize, format) }
        chunks.firstMissing(of: manifest.chunks.map(\.fileID), on: exchange.loop) {
            if let missing = $0 { return refuse(ReadResponse(), missing) }
            submit(needle, source, resize, format)
        }
    }

    private func submit(
        _ needle: StoredNeedle, _ source: ReadPlan.Source, _ resize: Resize, _ format: ImageFormat
    ) {
        let loop = exchange.loop
        let bytes = ImageSource(fileID, length: source.content.length, on: loop) {
            source.content.makeReader(chunks, pool: pool, on: loop)
        }
        let version = ImageVersion(
            file: fileID, checksum: needle.checksum, writtenAt: needle.appendedAtNanoseconds,
            isChunked: source.manifest != nil)
        let finish = loop.returning { (outcome: ImageOutcome) in
            switch outcome {
            case .changed(let image):
                respond(
                    needle, ResizedImage(image: image, format: format, manifest: source.manifest))
            case .unchanged: respondAsStored(needle)
            case .failed(let failure): respondAsStored(needle, isTemporary: failure.isTransient)
            case .unreadable(let error as ChunkError): refuse(ReadResponse(), error)
            case .unreadable(let error): fail(error)
            case .busy: send(.unavailable)
            }
        }
        let caller = ImageCaller { [inputEnd = exchange.inputEnd] in inputEnd.isReached }
        context.images?.submit(
            .resize(resize, format), source: bytes, version: version, for: caller, then: finish)
    }

    private func respond(_ needle: StoredNeedle, _ resized: ResizedImage) {
        do {
            let response = try ReadPlan.response(
                for: needle, id: fileID, ask, mayBlock: false, resized: resized)
            deliver(response ?? .failure(500))
        } catch {
            fail(error)
        }
    }

    /// Responds with the stored file, without resizing it.
    ///
    /// Set `isTemporary` if a later resize may succeed. The response then has `Cache-Control:
    /// no-store`, so that caches do not keep the full image under the thumbnail's URL.
    private func respondAsStored(_ needle: StoredNeedle, isTemporary: Bool = false) {
        var job = self
        job.ask.query?.resize = nil
        if isTemporary {
            job.ask.query?.overrides.removeAll { "\($0.header)" == "Cache-Control" }
            job.ask.query?.overrides.append(("Cache-Control", "no-store"))
        }
        job.respond(needle)
    }
}
