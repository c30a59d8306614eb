internal import Bytes
internal import ClusterClient
internal import Model
internal import Needles
internal import Volume

/// Goes through the volumes of a source, and saves or lists their files.
///
/// A file or volume that cannot be read is reported and does not stop the others.
struct Exporter {
    /// What becomes of a file.
    enum Output {
        case listing(ExportListing)
        case files(any ExportTarget, NameFormat, decompresses: Bool)
    }

    /// Which files are taken.
    struct Filter {
        /// Unix seconds before which a file is too old.
        var newer: UInt64 = 0
        /// 0 for no limit.
        var limit = 0
        var includesDeleted = false
    }

    private let source: any ExportSource
    private let filter: Filter
    private let output: Output
    private var taken = 0, saved = 0, renamed = 0
    private var failedFiles = 0, failedVolumes = 0, damages = 0

    init(_ source: any ExportSource, filter: Filter, output: Output) {
        self.source = source
        self.filter = filter
        self.output = output
    }

    mutating func run() throws {
        for (index, name) in source.volumes.enumerated() where wantsMore {
            let volume: ReadOnlyVolume
            do {
                volume = try source.open(index)
            } catch {
                fail(name, error)
                continue
            }
            do {
                try export(volume)
            } catch let error as NeedleError {
                fail(name, error)
            }
        }
        switch output {
        case .listing(let listing): try listing.finish()
        case .files(let target, _, _):
            try target.finish()
            let note = renamed > 0 ? "; \(renamed) names were taken, and got ~ and the file id" : ""
            Terminal.error("weed: exported \(saved) files\(note)")
        }
        let problems = [
            (failedFiles, "files not exported"), (failedVolumes, "volumes not read"),
            (damages, "damaged regions"),
        ].filter { $0.0 > 0 }.map { "\($0.1): \($0.0)" }
        guard problems.isEmpty else {
            throw CommandFailure("\(problems.joined(separator: "; ")); see above")
        }
    }

    private var wantsMore: Bool {
        if case .listing(let listing) = output, !listing.isOpen { return false }
        return filter.limit == 0 || taken < filter.limit
    }

    private mutating func export(_ volume: ReadOnlyVolume) throws {
        var bar: ProgressBar?
        if case .files = output { bar = ProgressBar("export \(volume.id)", total: volume.length) }
        defer { bar?.finish() }
        try volume.scan(includingObsolete: filter.includesDeleted) { item in
            switch item {
            case .file(let needle, let range):
                try take(needle, in: volume.id, at: range)
                bar?.update(done: range.upperBound, total: volume.length)
            case .obsolete(let needle, let range, let isTombstone):
                try take(needle, in: volume.id, at: range, isDeleted: true, isTombstone)
            case .unreadable(let key, let cookie, let reason):
                let id = FileID(volume: volume.id, key: key, cookie: cookie ?? 0)
                fail(id, reason + (cookie == nil ? "; its cookie is not known" : ""))
            case .damage(let text):
                damages += 1
                Terminal.error("weed: \(text)")
            }
            return wantsMore
        }
    }

    private mutating func take(
        _ needle: StoredNeedle, in volume: VolumeID, at range: Range<UInt64>,
        isDeleted: Bool = false, _ isTombstone: Bool = false
    ) throws {
        guard needle.lastModified ?? .max >= filter.newer else { return }
        taken += 1
        let id = FileID(volume: volume, key: needle.id, cookie: needle.cookie)
        switch output {
        case .listing(let listing):
            listing.add(needle, id: id, at: range, isDeleted: isDeleted, isTombstone: isTombstone)
        case .files(let target, let format, let decompresses):
            do {
                let file = try prepare(needle, id, format, decompresses: decompresses)
                try save(file, id, modified: needle.lastModified, in: target)
            } catch let error where !(error is CommandFailure) {
                fail(id, "\(error)")
            }
        }
    }

    private typealias File = (content: ExportContent, name: [UInt8], suffix: String)

    private mutating func prepare(
        _ needle: StoredNeedle, _ id: FileID, _ format: NameFormat, decompresses: Bool
    ) throws -> File {
        func rendered(_ manifest: ChunkManifest?) -> [UInt8] {
            func field(_ stored: ByteBuffer?, or other: String?) -> [UInt8] {
                let bytes = stored.map { Array($0.readableBytesView) } ?? []
                return bytes.isEmpty ? Array((other ?? "").utf8) : bytes
            }
            return format.render(
                id, name: field(needle.name, or: manifest?.name),
                mime: field(needle.mime, or: manifest?.mime))
        }
        var (name, suffix) = (rendered(nil), "")
        do {
            if needle.isChunkManifest, let manifest = try ChunkManifest.read(needle, id: id) {
                name = rendered(manifest)
                return (try source.assemble(manifest, of: id), name, "")
            }
        } catch {
            suffix = ".manifest"
            fail(id, "\(error); its list of chunks is saved as *\(suffix)")
        }
        guard try needle.holdsGzip() else { return (.stored(needle.body), name, suffix) }
        do {
            if decompresses { return (try .decompressed(needle.body), name, suffix) }
        } catch let error as InflateError {
            Terminal.error("weed: \(id): \(error.reason); saved as it is stored")
        }
        let isMarked = suffix.isEmpty && ExportPath.fileExtension(of: name) == Array(".gz".utf8)
        return (.stored(needle.body), name, isMarked ? "" : suffix + ".gz")
    }

    private mutating func save(
        _ file: File, _ id: FileID, modified: UInt64?, in target: any ExportTarget
    ) throws {
        let paths = ExportPath.candidates(for: file.name, suffix: file.suffix, id: id)
        for (attempt, path) in paths.enumerated() {
            guard try target.add(file.content, at: path, modified: modified) else { continue }
            saved += 1
            if attempt > 0 { renamed += 1 }
            return
        }
        fail(id, "all names for it are taken")
    }

    private mutating func fail(_ id: FileID, _ reason: String) {
        failedFiles += 1
        Terminal.error("weed: \(id) not exported: \(Terminal.line(reason))")
    }

    private mutating func fail(_ volume: VolumeName, _ error: any Error) {
        failedVolumes += 1
        Terminal.error("weed: volume \(volume.id) not exported: \(error)")
    }
}
