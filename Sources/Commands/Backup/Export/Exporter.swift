import Bytes
package import ClusterClient
import Model
import Needles

/// Goes through the volumes of a source, and saves or lists their files.
///
/// A file or volume that no replica can deliver is reported and does not stop the others.
package struct Exporter {
    /// Whether files are listed or saved, and where.
    package enum Output {
        case listing(any ExportList)
        case files(any ExportTarget, NameFormat, decompresses: Bool)
    }

    /// Selects the files to export.
    package struct Filter {
        /// The earliest modification time to include, in Unix seconds.
        package var newer: UInt64 = 0
        /// The maximum number of files, or 0 for no limit.
        package var limit = 0
        package var includesDeleted = false
        /// Whether to leave out the chunks of the chunked files in these volumes.
        package var skipsChunks = false

        package init() {}
    }

    private let source: any ExportSource
    private let filter: Filter
    private let output: Output
    private let console: any Console
    private var taken = 0
    private var writer: ExportWriter?
    private var failedFiles = 0
    private var failedVolumes = 0
    private var damages = 0
    private var chunks: Set<FileID> = []

    package init(_ source: any ExportSource, filter: Filter, output: Output, console: any Console) {
        self.source = source
        self.filter = filter
        self.output = output
        self.console = console
        if case .files(let target, _, _) = output { writer = ExportWriter(target) }
    }

    /// Exports all volumes, and then throws if anything is missing from the output.
    package mutating func run() throws {
        if filter.skipsChunks { findChunks() }
        for (index, name) in source.volumes.enumerated() where wantsMore {
            var replicas: OpenReplicas
            do {
                replicas = try OpenReplicas(source.replicas(index))
            } catch {
                fail(name, error)
                continue
            }
            do {
                try export(&replicas)
            } catch let error as NeedleError {
                fail(name, error)
            }
        }
        var problems = [
            (failedFiles, "files not exported"), (failedVolumes, "volumes not read"),
            (damages, "damaged regions"),
        ].filter { $0.0 > 0 }.map { "\($0.1): \($0.0)" }
        if !problems.isEmpty { problems.append("see above") }
        if let gap = source.gap { problems.append(gap) }
        if case .listing(let listing) = output { try listing.finish() }
        try writer?.finish(
            hasProblems: !problems.isEmpty, lacksVolumes: failedVolumes > 0 || source.gap != nil,
            console: console)
        guard problems.isEmpty else { throw ClientFailure(problems.joined(separator: "; ")) }
    }

    /// Reads every manifest first, because a file's chunks precede it or lie in other volumes.
    ///
    /// The export itself reports what cannot be read.
    private mutating func findChunks() {
        for index in source.volumes.indices {
            guard let replicas = try? OpenReplicas(source.replicas(index)) else { continue }
            defer { withExtendedLifetime(replicas) {} }
            try? replicas.primary.scan(includingObsolete: false) { item in
                guard case .file(let needle, _) = item, needle.isChunkManifest else { return true }
                let id = FileID(volume: replicas.primary.id, key: needle.id, cookie: needle.cookie)
                chunks.formUnion(
                    (try? ChunkManifest.read(needle, id: id))?.chunks.map(\.fileID) ?? [])
                return true
            }
        }
    }

    private var wantsMore: Bool {
        if case .listing(let listing) = output, !listing.isOpen { return false }
        return filter.limit == 0 || taken < filter.limit
    }

    private mutating func export(_ replicas: inout OpenReplicas) throws {
        let volume = replicas.primary
        var meter: (any ProgressMeter)?
        if case .files = output {
            meter = console.meter("export \(volume.id)", total: volume.length)
        }
        defer { meter?.finish() }
        var regions = 0
        let failedBefore = failedFiles
        try volume.scan(includingObsolete: filter.includesDeleted) { item in
            switch item {
            case .file(let needle, let range):
                try take(needle, in: volume.id, at: range)
                meter?.update(done: range.upperBound, total: volume.length)
            case .obsolete(let needle, let range, let isTombstone):
                try take(needle, in: volume.id, at: range, isDeleted: true, isTombstone)
            case .unreadable(let key, let cookie, let reason):
                let id = FileID(volume: volume.id, key: key, cookie: cookie ?? 0)
                // Try other replicas only when saving files, which is when `meter` is set. A
                // listing shows offsets, and those must all refer to one replica.
                if meter != nil, let needle = replicas.readElsewhere(key) {
                    console.notice("\(id) is damaged, and was taken from another replica")
                    try take(needle, in: volume.id, at: 0..<0)
                } else {
                    fail(id, reason + (cookie == nil ? "; its cookie is not known" : ""))
                }
            case .damage(let text):
                regions += 1
                console.notice(text)
            }
            return wantsMore
        }
        let isHealed = replicas.canHeal && failedFiles == failedBefore
        if !isHealed { damages += regions }
    }

    private mutating func take(
        _ needle: StoredNeedle, in volume: VolumeID, at range: Range<UInt64>,
        isDeleted: Bool = false, _ isTombstone: Bool = false
    ) throws {
        let id = FileID(volume: volume, key: needle.id, cookie: needle.cookie)
        guard (needle.lastModified ?? .max) >= filter.newer, !chunks.contains(id) else { return }
        taken += 1
        switch output {
        case .listing(let listing):
            listing.add(needle, id: id, at: range, isDeleted: isDeleted, isTombstone: isTombstone)
        case .files(_, let format, let decompresses):
            do {
                let file = try prepare(needle, id, format, decompresses: decompresses)
                try writer?.save(
                    file.content, as: file.name, suffix: file.suffix, id: id,
                    modified: needle.lastModified)
            } catch let error where !(error is ClientFailure) {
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
        var name = rendered(nil)
        var suffix = ""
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
            console.notice("\(id): \(error.reason); saved as it is stored")
        }
        let isMarked = suffix.isEmpty && ExportPath.fileExtension(of: name) == Array(".gz".utf8)
        return (.stored(needle.body), name, isMarked ? "" : suffix + ".gz")
    }

    private mutating func fail(_ id: FileID, _ reason: String) {
        failedFiles += 1
        console.notice("\(id) not exported: \(reason)")
    }

    private mutating func fail(_ volume: VolumeName, _ error: any Error) {
        failedVolumes += 1
        console.notice("volume \(volume.id) not exported: \(error)")
    }
}
